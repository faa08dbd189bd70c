//go:build integration && linux

package guest

import (
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/retry"
	"github.com/holdfast-io/holdfast/internal/testkit/kubetest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// The script disk has the addresses and the port too.
const (
	hostIP        = "10.78.0.1"
	guestIP       = "10.78.0.2"
	scriptAddress = guestIP + ":2222"
	podRange      = "10.244.0.0/24"
)

// kernelPatience is about ten times as long as the kernel needs to start systemd.
const kernelPatience = 90 * time.Second

// volumeDisks are the disks for the claims of three single servers and three replicas.
var volumeDisks = []string{"vdc", "vdd", "vde", "vdf", "vdg", "vdh"}

var kernelFlags = []string{
	"root=/dev/vda rw console=ttyS0 net.ifnames=0 apparmor=0",
	// The kernel must not distrust its clock on a busy machine: it would read a slow emulated device instead.
	"tsc=reliable no_timer_check nowatchdog",
	// With fixed addresses, the emulator translates a library once, and not for each process.
	"norandmaps",
	// Timers fire only with the kernel's tick. Go programs sleep for 20 µs at a time, less than an emulated interrupt takes.
	"highres=off",
	// These leave out work that is slow under emulation.
	"mitigations=off init_on_alloc=0 audit=0 cryptomgr.notests systemd.mask=ifupdown-pre.service systemd.mask=serial-getty@ttyS0.service",
}

// machine is the guest. Its disk vda has Debian, and vdb has the files under test, at /mnt.
type machine struct {
	directory string
	console   *livetest.Buffer // of the latest start
	cutPower  func()           // kills the emulator, and with it the guest's page cache
}

func newMachine(t *testing.T) *machine {
	m := &machine{directory: t.TempDir(), cutPower: func() {}}
	t.Cleanup(func() { m.cutPower() })

	// The new /run hides the sockets of this machine's daemons.
	run(t, "sh", "-ec", fmt.Sprintf(`
		mount -t tmpfs drill /run
		ip link set lo up
		ip tuntap add tap0 mode tap
		ip address add %[1]s/24 dev tap0
		ip link set tap0 up
		ip route add %[3]s via %[2]s
		ip route add %[4]s via %[2]s`, hostIP, guestIP, podRange, kubetest.ServiceRange))

	files := m.path("files")
	must(t, os.Mkdir(files, 0o755))
	run(t, "cp", "--recursive", built("dist/holdfast_amd64.deb"), built("shop"), built("secrets"), "node", files)
	run(t, "sh", "-ec", `cp "$(command -v kubelet)" "$(command -v kube-proxy)" "$0"`, files)
	writeImages(t, m.path("images.tar"))
	run(t, "./unpack", built("machine/disk"), m.path("images.tar"), filepath.Join(files, "containerd"))

	run(t, "cp", "--sparse=always", built("machine/disk"), m.path("vda"))
	run(t, "mke2fs", "-q", "-t", "ext4", "-E", "lazy_itable_init=0", "-d", files, m.path("vdb"), "8G")
	for _, disk := range volumeDisks {
		run(t, "mke2fs", "-q", "-t", "ext4", "-E", "lazy_itable_init=0", m.path(disk), "10G")
	}
	return m
}

func (m *machine) path(name string) string { return filepath.Join(m.directory, name) }

// boot starts the emulator, and waits until systemd has started all services.
func (m *machine) boot(t *testing.T) {
	defer func() {
		if t.Failed() {
			t.Logf("the console:\n%s", m.console.String())
		}
	}()

	// An emulated kernel can hang in its own start. Nothing of ours has run by then, so a second start hides no fault.
	running := m.powerOn(t)
	if !m.reachesSystemd(running) {
		t.Logf("starting again, because the kernel has not reached systemd:\n%s", m.console.String())
		m.cutPower()
		running = m.powerOn(t)
	}

	await(t, "the guest runs scripts", func() bool {
		if running.Err() != nil {
			t.Fatalf("the emulator has ended: %v", context.Cause(running))
		}
		_, err := m.try("true")
		return err == nil
	})
	m.run(t, "systemctl is-system-running --wait || systemctl --failed; mount /dev/vdb /mnt")
}

// reachesSystemd reports whether systemd writes to the console within kernelPatience.
func (m *machine) reachesSystemd(running context.Context) bool {
	waiting, cancel := context.WithTimeout(running, kernelPatience)
	defer cancel()
	for !strings.Contains(m.console.String(), "systemd[1]") {
		if !retry.Sleep(waiting, time.Second) {
			return false
		}
	}
	return true
}

// powerOn starts the emulator, and returns a context that ends with it.
func (m *machine) powerOn(t *testing.T) context.Context {
	arguments := []string{
		"-accel", "tcg", "-smp", "2", "-m", "4G", "-nodefaults", "-no-reboot", "-display", "none", "-serial", "stdio",
		"-kernel", built("machine/kernel"), "-initrd", built("machine/initrd"),
		"-append", strings.Join(kernelFlags, " "),
		"-netdev", "tap,id=net,ifname=tap0,script=no,downscript=no", "-device", "virtio-net-pci,netdev=net,romfile=", "-device", "virtio-rng-pci",
	}
	for _, disk := range append([]string{"vda", "vdb"}, volumeDisks...) {
		// Only the guest loses its power, so the emulator need not sync.
		arguments = append(arguments, "-drive", "if=virtio,format=raw,cache=unsafe,file="+m.path(disk))
	}

	m.console = new(livetest.Buffer)
	emulator := exec.Command("qemu-system-x86_64", arguments...)
	emulator.Stdout = m.console
	emulator.Stderr = m.console
	running, kill, err := livetest.Spawn(emulator)
	must(t, err)
	m.cutPower = kill
	return running
}

// try runs a script of bash in the guest, as root. The script ends at its first failed command.
func (m *machine) try(script string) (string, error) {
	connection, err := net.DialTimeout("tcp", scriptAddress, time.Minute)
	if err != nil {
		return "", err
	}
	defer connection.Close()
	_ = connection.SetDeadline(time.Now().Add(patience)) // the connection is open
	if _, err := io.WriteString(connection, script); err != nil {
		return "", err
	}
	if err := connection.(*net.TCPConn).CloseWrite(); err != nil {
		return "", err
	}

	answer, err := io.ReadAll(connection)
	output, succeeded := strings.CutSuffix(string(answer), "exit 0\n")
	if err == nil && !succeeded {
		err = fmt.Errorf("the script has failed: %s", script)
	}
	return strings.TrimSpace(output), err
}

// run is like try, but stops the test at an error.
func (m *machine) run(t *testing.T, script string) string {
	t.Helper()
	output, err := m.try(script)
	if err != nil {
		t.Fatalf("%v\n%s", err, output)
	}
	return output
}

// write makes a file in the guest.
func (m *machine) write(t *testing.T, path, text string) {
	t.Helper()
	m.run(t, fmt.Sprintf("install -D -m 0644 /dev/stdin %s <<'END'\n%s\nEND", path, strings.TrimSpace(text)))
}

// explain logs the output of a script if the test has failed.
func (m *machine) explain(t *testing.T, script string) {
	if t.Failed() {
		output, err := m.try(script)
		t.Logf("%s (error: %v):\n%s", script, err, output)
	}
}
