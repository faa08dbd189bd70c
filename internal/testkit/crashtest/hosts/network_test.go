//go:build integration && linux

package hosts

import (
	"errors"
	"flag"
	"fmt"
	"net"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"github.com/holdfast-io/holdfast/internal/base/launcher"
	"github.com/holdfast-io/holdfast/server"
)

// The drill's own namespace has the bridge, with these addresses. The hosts have those that end in 1, 2 and 3.
const (
	subnet    = "10.77.0."
	clientsIP = subnet + "100" // the first of the bridge, and so the source of its connections
	primaryIP = subnet + "101"
	standbyIP = subnet + "102"
)

// insideVariable is set for the process that runs in the new namespaces.
const insideVariable = "HOLDFAST_HOSTS_INSIDE"

var enabled = flag.Bool("hosts", false, "run the drill, which needs root")

func TestMain(m *testing.M) {
	if len(os.Args) > 1 && os.Args[1] == "serve" {
		server.Main(application())
		return
	}
	flag.Parse()
	if *enabled && os.Getenv(insideVariable) == "" {
		fmt.Fprintln(os.Stderr, "enter new namespaces:", isolate())
		os.Exit(1)
	}
	m.Run()
}

// isolate starts this program again as the first process of new namespaces. It returns only if that fails.
func isolate() error {
	unshare, err := exec.LookPath("unshare")
	if err != nil {
		return err
	}
	command := []string{unshare, "--net", "--ipc", "--pid", "--mount-proc", "--kill-child"}
	return syscall.Exec(unshare, append(command, launcher.Self(os.Args[1:]...)...), append(os.Environ(), insideVariable+"=1"))
}

// run runs a command line whose words have no spaces.
func run(t *testing.T, format string, arguments ...any) {
	t.Helper()
	words := strings.Fields(fmt.Sprintf(format, arguments...))
	if output, err := exec.Command(words[0], words[1:]...).CombinedOutput(); err != nil {
		t.Fatalf("%v: %v: %s", words, err, output)
	}
}

// prepareNamespaces makes the bridge, and moves all files of the drill into memory.
func prepareNamespaces(t *testing.T) {
	if addresses, err := net.InterfaceAddrs(); err != nil || len(addresses) > 0 || os.Getpid() != 1 {
		t.Fatalf("the namespaces are not new: process %d, addresses %v, error %v: unset %s, and use -count=1", os.Getpid(), addresses, err, insideVariable)
	}
	run(t, "mount -t tmpfs drill /run") // ip keeps the names of namespaces there
	run(t, "mount -t tmpfs drill /dev/shm")
	t.Setenv("TMPDIR", "/run")
	run(t, "ip link set lo up")
	run(t, "ip link add hub address 02:00:00:00:00:01 up type bridge") // without an address, it would change with its ports
	for _, ip := range []string{clientsIP, primaryIP, standbyIP} {
		run(t, "ip address add %s/24 dev hub", ip)
	}
}

// host is a network namespace on the bridge, with a disk.
type host struct {
	t              *testing.T
	name, ip, disk string
}

// diskMiB has room for a segment of the log, and for the reserve below which a server refuses work.
const diskMiB = 256

func newHost(t *testing.T, number int) *host {
	h := &host{t: t, name: fmt.Sprint("host", number), ip: fmt.Sprint(subnet, number)}
	h.disk = "/run/" + h.name
	run(t, "ip netns add %s", h.name)
	run(t, "ip link add %s up master hub type veth peer name eth0 address 02:00:00:00:01:%02x netns %[1]s", h.name, number)
	run(t, "ip -n %s address add %s/24 dev eth0", h.name, h.ip)
	run(t, "ip -n %s link set eth0 up", h.name)
	run(t, "ip -n %s link set lo up", h.name)
	run(t, "mount -t tmpfs -o size=%dm,X-mount.mkdir disk %s", diskMiB, h.disk)
	t.Cleanup(func() {
		run(t, "ip link delete %s", h.name)
		run(t, "ip netns delete %s", h.name)
		run(t, "umount %s", h.disk)
		run(t, "nft flush ruleset")
	})
	return h
}

// dropRule drops packets where they arrive, so that their sender gets no error.
const dropRule = "nft add table ip cuts ; add chain ip cuts arrivals { type filter hook input priority 0 ; } ; " +
	"add rule ip cuts arrivals ip saddr %s ip daddr %s drop"

// ignore drops the packets from an address to the host.
func (h *host) ignore(ip string) { run(h.t, "ip netns exec %s "+dropRule, h.name, ip, h.ip) }

// cutFromHub drops the packets between the host and an address of the bridge.
func (h *host) cutFromHub(ip string) {
	h.ignore(ip)
	run(h.t, dropRule, h.ip, ip)
}

// cutFrom drops the packets between the host and another.
func (h *host) cutFrom(other *host) {
	h.ignore(other.ip)
	other.ignore(h.ip)
}

// fillDisk takes all free space, as another program would.
func (h *host) fillDisk() {
	if err := os.WriteFile(h.disk+"/filler", make([]byte, diskMiB<<20), 0o600); !errors.Is(err, syscall.ENOSPC) {
		h.t.Fatalf("fill the disk of %s: got %v, want no space left", h.name, err)
	}
}

// repair ends the faults of the host and of the bridge.
func (h *host) repair() {
	run(h.t, "nft flush ruleset")
	run(h.t, "ip netns exec %s nft flush ruleset", h.name)
	run(h.t, "rm -f %s/filler", h.disk)
}
