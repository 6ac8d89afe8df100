"""The recipes of docs/build/etcd.md for Kubernetes, kubeadm, Vault and Patroni."""

import shlex
import unittest

from recipes import NODES, recipe, shell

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

    def test_vault(self):
        self.assertIn("/vault/core/keyring", shell(NODES, recipe("Start a gateway"), recipe("Vault")))

    def test_patroni(self):
        as_user = f"unshare --map-user=nobody --map-group=nogroup bash -ec {shlex.quote(recipe('Patroni'))}"
        self.assertRegex(shell(NODES, recipe("Start a gateway"), as_user), "pg1 .* Leader")
