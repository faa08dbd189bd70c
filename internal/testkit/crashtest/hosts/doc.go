// Package hosts consists of a drill. It runs a cluster, and replicas, on three hosts in network namespaces, breaks one
// host at a time, and prints for how long clients were without service. It needs Linux, root, PostgreSQL, ip, nft and unshare:
//
//	go test -tags integration ./internal/testkit/crashtest/hosts -hosts -v
//	HOLDFAST_LONG_TEST=1 go test -tags integration ./internal/testkit/crashtest/hosts -hosts -v -run /cluster/one-way -logs
//
// The short form has one fault of the cluster and one of the replicas. The long form has all.
//
// Invariants:
//
//  1. The whole drill runs in new namespaces for the network, mounts and processes. No packet can leave them, two drills
//     do not meet, and no process, file or device outlasts the drill, even if it is killed.
//  2. A row fails if service does not resume while its fault lasts, or if its history is not linearizable. A pause above
//     its target is only marked, because it also depends on the load of the machine.
package hosts
