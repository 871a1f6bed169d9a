#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Every policy and backend option of the product has a generator in the fleet trial.
# Idle: it reads no clock
exec python3 -B tests/fleet/selftest.py
