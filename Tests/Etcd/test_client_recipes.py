"""The recipes of docs/build/etcd.md for Kubernetes, kubeadm, Vault and Patroni."""

import shlex
import unittest

from recipes import NODES, recipe, shell, stop

# A whole `init` needs a kubelet, and changes the machine. Its checks run in its place.
KUBEADM = """
PKI=$PWD/pki
kubeadm() {
    [ "$2" = --config ] || { command kubeadm "$@"; return; }
    printf '%s\\n' --- 'apiVersion: kubeadm.k8s.io/v1beta4' 'kind: InitConfiguration' \\
        "nodeRegistration: {criSocket: 'unix://$PWD/none', imagePullPolicy: Never}" >>"$3"
    command kubeadm init phase preflight --config "$3" --ignore-preflight-errors all -v 1 || true
}
"""
ITS_CERTIFICATES = """
export ETCDCTL_ENDPOINTS=https://127.0.0.1:2379 ETCDCTL_CACERT=$PKI/etcd/ca.crt
export ETCDCTL_CERT=$PKI/apiserver-etcd-client.crt ETCDCTL_KEY=$PKI/apiserver-etcd-client.key
TLS="$ETCDCTL_ENDPOINTS --etcd-cafile $ETCDCTL_CACERT --etcd-certfile $ETCDCTL_CERT --etcd-keyfile $ETCDCTL_KEY"
"""
WATCHERS = """
(while :; do k get configmaps --watch -o name || sleep 1; done >>watched 2>/dev/null) &
# Each call needs the API server's own watches, which keep its caches current.
check() {
    until k create configmap "$1" || k get configmap "$1"; do sleep 1; done
    until grep -q "configmap/$1" watched; do sleep 1; done
    until k get --raw '/api/v1/namespaces/default/configmaps?resourceVersion=0' | grep -q "\\"$1\\""; do sleep 1; done
    until k get configmaps,namespaces,clusterroles -A -o jsonpath='{range .items[*]}{.metadata.uid}{"\\n"}{end}' >"$1"
    do sleep 1; done
    sort -o "$1" "$1"
}
check before
"""
NOTHING_LOST = """
[ -s before ] && [ -z "$(comm -23 before moved)$(comm -23 moved back)" ]
etcdctl get --prefix --keys-only /registry/configmaps/default
"""
STORED = "\n/registry/configmaps/default/hello\n"


class ClientRecipeTests(unittest.TestCase):
    def test_an_api_server(self):
        self.assertIn(STORED, shell(NODES, recipe("Start a gateway"), recipe("A standalone API server")))

    def test_kubeadm_accepts_the_store_and_the_store_its_certificates(self):
        server = recipe("A standalone API server").replace("http://127.0.0.1:2379", "$TLS")
        output = shell(NODES, KUBEADM, recipe("kubeadm"), ITS_CERTIFICATES, server)
        self.assertIn("validating the external etcd version", output)
        self.assertNotIn("ExternalEtcd", output)
        self.assertIn(STORED, output)

    def test_a_running_api_server_moves_from_etcd_and_back(self):
        output = shell(NODES, "etcd >etcd.log 2>&1 &", recipe("A standalone API server"), WATCHERS,
                       stop("etcd"), recipe("Move from etcd to Flotilla"), "check moved",
                       stop("flotilla-etcd"), recipe("Move back to etcd"), "check back", NOTHING_LOST)
        for name in ("before", "moved", "back"):
            self.assertIn(f"\n/registry/configmaps/default/{name}\n", output)

    def test_vault(self):
        self.assertIn("/vault/core/keyring", shell(NODES, recipe("Start a gateway"), recipe("Vault")))

    def test_patroni(self):
        as_user = f"unshare --map-user=nobody --map-group=nogroup bash -ec {shlex.quote(recipe('Patroni'))}"
        self.assertRegex(shell(NODES, recipe("Start a gateway"), as_user), "pg1 .* Leader")
