//go:build integration

package tck_test

import (
	"bytes"
	"context"
	"flag"
	"log"
	"net"
	"os"
	"slices"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/holdfast-io/holdfast/internal/base/launcher"
	"github.com/holdfast-io/holdfast/internal/cli"
	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/model"
	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/wire"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

var patience = flag.Duration("patience", time.Minute, "how long a test waits for each message")

// TestMain runs the tests. The test binary is also the command holdfast and the model
// service, which saves two builds.
func TestMain(m *testing.M) {
	switch append(os.Args, "")[1] {
	case "serve", "cloudstate":
		p := cli.Process{Arguments: os.Args[1:], Getenv: os.Getenv, Stdin: os.Stdin, Stdout: os.Stdout, Stderr: os.Stderr}
		os.Exit(cli.Run(context.Background(), p))
	case "model":
		listener, err := net.Listen("tcp", net.JoinHostPort(os.Getenv("HOST"), os.Getenv("PORT")))
		if err != nil {
			log.Fatal(err)
		}
		var options []grpc.ServerOption
		if slices.Contains(os.Args, "fragile") {
			options = append(options, grpc.StreamInterceptor(exitAtValueEntities))
		}
		log.Fatal(model.NewServer(options...).Serve(listener))
	}
	m.Run()
}

// exitAtValueEntities ends the process soon after the start of a value entity, so that several
// commands are in progress then.
func exitAtValueEntities(server any, s grpc.ServerStream, info *grpc.StreamServerInfo, handle grpc.StreamHandler) error {
	if info.FullMethod == wire.ValueEntity_Handle_FullMethodName {
		time.Sleep(200 * time.Millisecond)
		os.Exit(3)
	}
	return handle(server, s)
}

// process is a program that listens at an address. It can start again after Kill.
type process struct {
	*launcher.Process
	t       *testing.T
	address string
	config  launcher.Config
}

// logBytesMax bounds the output of each process that a failed test shows.
const logBytesMax = 6000

// startProcess starts a command with its address in HOST and PORT. The end of the test
// kills it.
func startProcess(t *testing.T, address string, command ...string) *process {
	host, port, _ := net.SplitHostPort(address)
	var output bytes.Buffer
	p := &process{t: t, address: address, config: launcher.Config{
		Command: command, Environment: []string{"HOST=" + host, "PORT=" + port}, Stdout: &output, Stderr: &output,
	}}
	p.start()
	t.Cleanup(func() {
		p.Kill()
		text := output.Bytes()
		if i := bytes.Index(text, []byte("WARNING: DATA RACE")); i >= 0 {
			t.Errorf("%s:\n%.*s", command, logBytesMax, text[i:])
		} else if t.Failed() {
			t.Logf("%s:\n%s", command, text[max(0, len(text)-logBytesMax):])
		}
	})
	return p
}

func (p *process) start() {
	started, err := launcher.Start(p.config)
	if err != nil {
		p.t.Fatal(err)
	}
	p.Process = started
}

// listening waits until the process accepts connections.
func (p *process) listening() *process {
	livetest.Eventually(p.t, "a process listens at "+p.address, func() bool {
		select {
		case <-p.Exited():
			p.t.Fatalf("%s has ended: %v", p.config.Command, p.Err())
		default:
		}
		return accepts(p.address)
	})
	return p
}

func accepts(address string) bool {
	connection, err := net.Dial("tcp", address)
	return err == nil && connection.Close() == nil
}

func startModel(t *testing.T) *process {
	return startProcess(t, livetest.FreeAddress(t), launcher.Self("model")...).listening()
}

func startProxy(t *testing.T, function string, flags ...string) *process {
	address := livetest.FreeAddress(t)
	command := launcher.Self("cloudstate", "run", "--listen", address, "--user-function", function)
	return startProcess(t, address, append(command, flags...)...)
}

// dial returns a client whose calls wait for a connection.
func dial(t *testing.T, address string) *grpc.ClientConn {
	retry := backoff.Config{BaseDelay: 10 * time.Millisecond, Multiplier: 1.5, MaxDelay: 200 * time.Millisecond}
	connection, err := grpc.NewClient(address, grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithNoProxy(),
		grpc.WithConnectParams(grpc.ConnectParams{Backoff: retry, MinConnectTimeout: *patience}), grpc.WithDefaultCallOptions(grpc.WaitForReady(true)))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { connection.Close() })
	return connection
}
