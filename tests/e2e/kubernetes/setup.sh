# shellcheck shell=sh
# Installs what the Kubernetes tier needs. tests/run.sh sources this file, after daemon/packaging/toolchain.sh.
# If something cannot be installed, the tests say what they miss.

install_packages curl openssl || :
if [ -z "${KUBECONFIG:-}" ]; then "${repository:?}/tests/kubelab/kubelab.sh" install || :; fi
