#cloud-config
# An ephemeral worker on Debian, for a launch template. See docs/how-to/autoscaling.md.
# Replace the three placeholders in capital letters, the region, the service and its port.
package_update: true
packages: [curl]

write_files:
  - path: /run/edge-token
    permissions: "0600"
    content: FLEET_TOKEN

runcmd:
  - |
    set -e
    curl --fail --silent --show-error --location --retry 5 --output /run/edge.deb 'PACKAGE_URL'
    echo 'PACKAGE_SHA256  /run/edge.deb' | sha256sum --check
    DEBIAN_FRONTEND=noninteractive apt-get -y -o DPkg::Lock::Timeout=300 install --no-install-recommends /run/edge.deb

    # This asks the kernel for the machine's main address, and sends no packet.
    address=$(ip -o route get 192.0.2.1 | sed 's/.* src \([^ ]*\).*/\1/')
    install -d /etc/edge/services.d
    echo "[backend hello $address:7000]" > /etc/edge/services.d/hello.conf

    edgectl mesh join - --region fra --ephemeral --if-needed < /run/edge-token
    rm /run/edge-token /run/edge.deb
