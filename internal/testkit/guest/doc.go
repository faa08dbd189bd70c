// Package guest consists of a drill on a real machine: Debian under QEMU's software emulation, with systemd, containerd
// and a kubelet. It runs the Debian package, the tutorial's unit and the chart as we ship them.
//
//	.ci/run guest
//	go test -tags integration ./internal/testkit/guest -guest -v -timeout 1h -run /systemd
//
// The short form has all parts under systemd, and one of the three under the kubelet. With HOLDFAST_LONG_TEST=1, the
// drill has all of them, and waits for the end of a crash pause.
//
// The drill needs root on Linux with an amd64 processor, 8 GiB of memory, and the tools that .ci/table names for its step.
// It needs no KVM, Docker or registry. The script disk makes the machine once. For each run, build compiles the
// checkout, unpack imports the images, and node starts the kubelet.
//
// Invariants:
//
//  1. systemd and the kubelet run only in the guest.
//  2. The emulator, the control plane and the clients run in new namespaces for the network, mounts and processes.
//     No packet can leave them, and no process outlasts the drill.
//  3. The drill checks values and counts, never times, because emulation is many times slower than a real processor.
package guest
