//go:build integration

package sidecar_test

import (
	"bufio"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/launcher"
	"github.com/holdfast-io/holdfast/internal/frontend/kar/frontend"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// Goal: a process with actors needs only one port into the network of a cluster. Method: the test runs itself again as a
// device, in a network namespace with only loopback. One port there leads through a Unix socket to a forward proxy.

const (
	edgeServerVariable = "KAR_EDGE_SERVER" // tells the device the address of a node
	edgeSocket         = "gateway"         // in the working directory of the device
	edgeProxy          = "127.0.0.1:1080"  // in the namespace
	edgeCounters       = 8
	roundLine          = "each counter has grown\n"
)

func TestActorsBehindAForwardProxyStayExactThroughACrash(t *testing.T) {
	if address := os.Getenv(edgeServerVariable); address != "" {
		runDevice(t, address)
		return
	}
	fulltest.Slow(t, "waits for leases")
	if output, err := inOwnNetwork("true").CombinedOutput(); err != nil {
		t.Skipf("it needs unshare, ip and the right to make a network namespace: %v: %s", err, output)
	}

	self := launcher.Self("-test.run=^" + t.Name() + "$")
	for scheme, handshake := range map[string]func(net.Conn) string{"http": acceptConnect, "socks5": acceptSOCKS} {
		t.Run(scheme, func(t *testing.T) {
			c := newCluster(t, 0, frontend.Config{Lease: 10 * time.Second})
			c.host = "0.0.0.0" // A loopback address is exempt from proxies.
			first := c.addNode()
			c.addNode()

			device, output := inOwnNetwork(self...), new(livetest.Buffer)
			device.Stdout, device.Stderr = output, output
			device.Dir = serveGateway(t, handshake)
			device.Env = []string{
				"PATH=" + os.Getenv("PATH"), "GORACE=" + os.Getenv("GORACE"), "HTTP_PROXY=" + scheme + "://" + edgeProxy,
				edgeServerVariable + "=" + c.announced(first),
			}
			input, err := device.StdinPipe()
			if err != nil {
				t.Fatal(err)
			}
			running, kill, err := livetest.Spawn(device)
			if err != nil {
				t.Fatal(err)
			}
			defer kill()

			rounds := func() int { return strings.Count(output.String(), roundLine) }
			awaitRounds := func() {
				goal := rounds() + 5
				livetest.Eventually(t, "the counters grow", func() bool { return rounds() >= goal || running.Err() != nil })
			}
			awaitRounds()
			c.crash(first)
			awaitRounds()
			c.addNode()
			awaitRounds()

			_ = input.Close()
			<-running.Done()
			if !device.ProcessState.Success() || rounds() < 15 {
				t.Errorf("the device has failed after %d rounds:\n%s", rounds(), strings.ReplaceAll(output.String(), roundLine, ""))
			}
		})
	}
}

// inOwnNetwork returns a command that runs in a network of its own.
func inOwnNetwork(command ...string) *exec.Cmd {
	enter := []string{"--net", "--map-root-user", "sh", "-c", `ip link set lo up && exec "$@"`, "sh"}
	return exec.Command("unshare", slices.Concat(enter, command)...)
}

// runDevice hosts the counters, calls them, and checks each sum, until its input ends.
func runDevice(t *testing.T, address string) {
	relay(t, "tcp", edgeProxy, func(net.Conn) (net.Conn, error) { return net.Dial("unix", edgeSocket) })
	r := &rig{t: t, address: address, log: new(livetest.Buffer)}
	defer func() { t.Log(r.log) }()
	p := r.join(adder(), patient)

	var stops atomic.Bool
	go func() {
		_, _ = io.Copy(io.Discard, os.Stdin)
		stops.Store(true)
	}()

	for sum := 1; !stops.Load() && !t.Failed(); sum++ {
		var calls sync.WaitGroup
		for n := range edgeCounters {
			calls.Go(func() { want(t, p.invoke(fmt.Sprint("x", n), "add", "[]"), 200, actorJSON, value(sum)) })
		}
		calls.Wait()
		fmt.Print(roundLine)
	}
}

// serveGateway returns a directory with the socket of a forward proxy to loopback.
// The handshake returns the port that a client asks for.
func serveGateway(t *testing.T, handshake func(net.Conn) string) (path string) {
	dir, err := os.Open(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = dir.Close() })

	// The name of the directory may be too long for the address of a socket.
	relay(t, "unix", fmt.Sprintf("/proc/self/fd/%d/%s", dir.Fd(), edgeSocket), func(near net.Conn) (net.Conn, error) {
		return net.Dial("tcp", "127.0.0.1:"+handshake(near))
	})
	return dir.Name()
}

func acceptConnect(c net.Conn) (port string) {
	r, err := http.ReadRequest(bufio.NewReader(c))
	if err != nil || r.Method != http.MethodConnect {
		return "0"
	}
	_, _ = io.WriteString(c, "HTTP/1.1 200 OK\r\n\r\n")
	return r.URL.Port()
}

// acceptSOCKS knows only IPv4 without a login (RFC 1928). A client that leaves early gets port 0.
func acceptSOCKS(c net.Conn) (port string) {
	greeting, request := make([]byte, 3), make([]byte, 10)
	_, _ = io.ReadFull(c, greeting)
	_, _ = c.Write([]byte{5, 0})
	_, _ = io.ReadFull(c, request)
	_, _ = c.Write([]byte{5, 0, 0, 1, 0, 0, 0, 0, 0, 0})
	return fmt.Sprint(binary.BigEndian.Uint16(request[8:]))
}

// relay joins each connection at an address with the one that open returns.
func relay(t *testing.T, network, address string, open func(near net.Conn) (net.Conn, error)) {
	listener, err := net.Listen(network, address)
	if err != nil {
		t.Fatal(err)
	}
	serving, stop := context.WithCancel(context.WithoutCancel(t.Context())) // The sidecar needs it for its Goodbye.
	t.Cleanup(func() {
		stop()
		_ = listener.Close()
	})

	carry := func(near net.Conn) {
		defer near.Close()
		defer context.AfterFunc(serving, func() { _ = near.Close() })()
		far, err := open(near)
		if err != nil {
			return
		}
		go func() {
			_, _ = io.Copy(far, near)
			_ = far.Close()
		}()
		_, _ = io.Copy(near, far)
	}
	go func() {
		for near, err := listener.Accept(); err == nil; near, err = listener.Accept() {
			go carry(near)
		}
	}()
}
