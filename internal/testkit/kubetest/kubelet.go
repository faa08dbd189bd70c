package kubetest

import (
	"fmt"
	"testing"
)

// ServiceRange has the addresses of Services after StartForKubelet. It is so small that a certificate can name them all.
const ServiceRange = "10.96.0.0/28"

// apiServiceIP is the first address of that range, at which pods reach the API server.
const apiServiceIP = "10.96.0.1"

// corefile has the address and the kubeconfig as its arguments. Answers last for 30 s, as in a cluster of kubeadm.
// No query is forwarded.
const corefile = `.:53 {
	bind %s
	kubernetes cluster.local {
		kubeconfig %s test
		ttl 30
	}
	cache 30
}
`

// StartForKubelet is like Start, but adds all that pods need to run: the scheduler, endpoints, service accounts, the
// binding of volumes, and DNS. It also needs kube-scheduler and coredns on the PATH.
//
// The API server and DNS listen on an IP address, which should be in a network namespace of the test. The caller
// starts the kubelet, and adds routes to its pods. No controller watches that node, so a slow one keeps its pods.
func StartForKubelet(t testing.TB, address string) *Cluster {
	t.Helper()
	c := startAPIServer(t, address, "--service-cluster-ip-range="+ServiceRange, "--disable-admission-plugins=TaintNodesByCondition")
	c.startControllers("--root-ca-file="+c.CAFile,
		"--controllers="+workloadControllers+",job,endpoint,endpointslice,serviceaccount,root-ca-cert-publisher,persistentvolume-binder")
	c.spawn("kube-scheduler", "--kubeconfig="+c.Kubeconfig, "--secure-port=0", "--leader-elect=false")
	c.spawn("coredns", "-conf", c.write("Corefile", fmt.Sprintf(corefile, address, c.Kubeconfig)))
	return c
}
