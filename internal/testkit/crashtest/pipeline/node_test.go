//go:build integration

package pipeline_test

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/frontend/kafka"
	"github.com/holdfast-io/holdfast/internal/program/broker"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/ballasttest"
	"github.com/holdfast-io/holdfast/server"
)

// This file has the program of a node.

const (
	clusterVariable   = "HOLDFAST_TEST_CLUSTER"   // makes the process a node
	directoryVariable = "HOLDFAST_TEST_DIRECTORY" // has connectFile and the traps
	connectFile       = "connect.json"
)

// counted is the event of one update.
type counted struct{ Number, Count int }

var (
	tallies = holdfast.NewEntity[int]("tally")
	count   = holdfast.NewUpdate[int, holdfast.Void](tallies, "count")
	total   = holdfast.NewRead[holdfast.Void, int](tallies, "total")
	counts  = holdfast.NewTopic[counted]("counts")
)

func TestMain(m *testing.M) {
	url := os.Getenv(clusterVariable)
	if url == "" {
		os.Exit(m.Run())
	}
	go func() { // standard input ends with the test
		_, _ = io.Copy(io.Discard, os.Stdin)
		os.Exit(0)
	}()
	app := holdfast.NewApp("pipeline", ballasttest.Part(),
		count.Handle(func(ctx *holdfast.UpdateContext[int], number int) (holdfast.Void, error) {
			ctx.State++
			counts.Publish(ctx, ctx.Key(), counted{number, ctx.State})
			return holdfast.None, nil
		}),
		total.Handle(holdfast.NoInput(func(ctx *holdfast.ReadContext[int]) (int, error) { return ctx.State, nil })))
	line := server.CommandLine{LogFormat: "json", Config: server.Config{
		Cluster: url, Listen: "127.0.0.1:0", Partitions: 6, Groups: 6, Memory: ballasttest.Memory, Connect: filepath.Join(os.Getenv(directoryVariable), connectFile),
		Drivers: map[string]broker.Driver{"kafka": func(c broker.Config) (broker.Conn, error) {
			conn, err := kafka.Open(c)
			return trappedConn{conn}, err
		}},
	}}
	fmt.Fprintln(os.Stderr, line.Serve(context.Background(), app, os.Stderr))
	os.Exit(1)
}

// A trap is a file that the test creates. The first node that reaches its step with records renames it,
// and sends itself a signal. So a fault hits the owner of the source or the sink, at the worst time.
type trap string

const (
	afterRead   trap = "after-read"   // the position is not stored
	beforeWrite trap = "before-write" // the node freezes, and writes the batch when it is stale
	duringWrite trap = "during-write" // the transaction is likely to be open
	afterWrite  trap = "after-write"  // Kafka has committed, and the sink has not stored that
)

// transactionTime is a part of the time of a transaction, which has four requests.
const transactionTime = 3 * time.Millisecond

// sprungBy returns the name of the file after a process has renamed it.
func (p trap) sprungBy(pid int) string { return fmt.Sprint(p, ".", pid) }

func (p trap) springs() bool {
	directory := os.Getenv(directoryVariable)
	return os.Rename(filepath.Join(directory, string(p)), filepath.Join(directory, p.sprungBy(os.Getpid()))) == nil
}

func raise(signal syscall.Signal) {
	_ = syscall.Kill(os.Getpid(), signal) // a process may signal itself
	time.Sleep(100 * time.Millisecond)    // the signal may reach another thread first
}

// The real driver, with the traps.
type (
	trappedConn   struct{ broker.Conn }
	trappedReader struct{ broker.Reader }
	trappedWriter struct{ broker.Writer }
)

func (c trappedConn) OpenReader(ctx context.Context, source, topic string, from broker.Position) (broker.Reader, error) {
	r, err := c.Conn.OpenReader(ctx, source, topic, from)
	return trappedReader{r}, err
}

func (c trappedConn) OpenWriter(ctx context.Context, sink, topic string, exactlyOnce bool) (broker.Writer, broker.Mark, error) {
	w, mark, err := c.Conn.OpenWriter(ctx, sink, topic, exactlyOnce)
	return trappedWriter{w}, mark, err
}

func (r trappedReader) Read(ctx context.Context, recordsMax, bytesMax int) (broker.Batch, error) {
	batch, err := r.Reader.Read(ctx, recordsMax, bytesMax)
	if len(batch.Records) > 0 && afterRead.springs() {
		raise(syscall.SIGKILL)
	}
	return batch, err
}

func (w trappedWriter) Write(ctx context.Context, records []broker.Record, mark broker.Mark) error {
	if len(records) == 0 {
		return w.Writer.Write(ctx, records, mark)
	}
	if beforeWrite.springs() {
		raise(syscall.SIGSTOP)
		err := w.Writer.Write(context.WithoutCancel(ctx), records, mark) // as if the node had not noticed its death yet
		fmt.Fprintf(os.Stderr, "{\"msg\":%q}\n", fmt.Sprint(staleWrite, err))
		return err
	}
	if duringWrite.springs() {
		time.AfterFunc(transactionTime, func() { raise(syscall.SIGKILL) })
	}
	err := w.Writer.Write(ctx, records, mark)
	if err == nil && afterWrite.springs() {
		raise(syscall.SIGKILL)
	}
	return err
}

// staleWrite begins the message with the result of the write of a node that was frozen.
const staleWrite = "the stale write returns: "
