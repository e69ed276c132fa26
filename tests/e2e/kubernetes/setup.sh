# shellcheck shell=sh
# Installs what the Kubernetes tier needs. tests/run.sh sources this file, after daemon/packaging/toolchain.sh.
# If something cannot be installed, the tests report what is missing.

install_packages curl openssl || :
if [ -z "${KUBECONFIG:-}" ]; then "${repository:?}/tests/kubelab/kubelab.sh" install || :; fi

# The tests mostly wait for pods. With four at once, the four long ones start together.
export PYTEST_ADDOPTS="--numprocesses=4 ${PYTEST_ADDOPTS:-}"
