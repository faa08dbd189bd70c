package main

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/holdfast-io/holdfast/replica"
)

const (
	entryBytes = 100
	// probeBytes is the size of the file for measuring syncs. It is written first, as a log is.
	probeBytes = 1 << 20
	// rounds is the number of times that entries and probes alternate. The speed of a shared machine
	// changes within seconds.
	rounds = 9
)

// bench answers three questions: how much longer than its sync and its round trip does an entry
// take, how many entries fit in a second, and how long does the death of the leader stop them?
func bench(args []string, out io.Writer) error {
	flags := flag.NewFlagSet("bench", flag.ExitOnError)
	each := flags.Duration("time", 2*time.Second, "`duration` of each measurement, below a minute")
	kills := flags.Int("kills", 100, "`number` of killed leaders")
	dir := flags.String("data", ".", "`directory` on the disk to measure")
	profile := flags.String("profile", "", "write the CPU profile of n1 to `prefix`n1, and so on; use it with --kills 0")
	_ = flags.Parse(args) // exits on an error
	c := startCluster(*dir, func(s *setup) {
		if *profile != "" {
			s.Profile = *profile + s.Self.String()
		}
	})
	row := func(name string, m measured) time.Duration {
		if c.ok(nil) && m.Count > 0 {
			fmt.Fprintf(out, "%-22s %8d times %8.0f/s  p50 %9v  p99 %9v\n", name, m.Count, m.Rate, m.Median, m.P99)
		}
		return m.Median
	}
	leader := c.leader()
	var trips, crowded, syncs, entries []measured
	for range rounds {
		trips = append(trips, c.roundTrips(*each/4/rounds))
		crowded = append(crowded, c.syncs(3, *each/4/rounds))
		syncs = append(syncs, c.syncs(1, *each/2/rounds))
		entries = append(entries, c.load(leader, 1, *each/rounds))
	}
	trip := row("round trip", middle(trips))
	row("fdatasync, 3 at once", middle(crowded))
	disk, one := row("fdatasync", middle(syncs)), row("1 in flight", middle(entries))
	row("256 in flight", c.load(leader, 256, *each))
	row("failover", c.failovers(*kills))
	if c.ok(nil) {
		fmt.Fprintf(out, "one entry of %d bytes takes a round trip and %.1f fdatasyncs\n", entryBytes, float64(one-trip)/float64(disk))
	}
	return c.close()
}

type measured struct {
	Count       int
	Rate        float64 // in a second
	Median, P99 time.Duration
}

func summarize(times []time.Duration, total time.Duration) measured {
	if len(times) == 0 {
		return measured{}
	}
	slices.Sort(times)
	percentile := func(p int) time.Duration { return times[(len(times)*p+99)/100-1].Round(time.Microsecond) }
	return measured{len(times), float64(len(times)) / total.Seconds(), percentile(50), percentile(99)}
}

// middle returns the round with the middle median.
func middle(all []measured) measured {
	slices.SortFunc(all, func(a, b measured) int { return cmp.Compare(a.Median, b.Median) })
	return all[len(all)/2]
}

// repeat measures a function again and again, at least once.
func (c *cluster) repeat(d time.Duration, f func() error) measured {
	var times []time.Duration
	began := time.Now()
	for at := began; at.Sub(began) <= d && c.ok(f()); at = time.Now() {
		times = append(times, time.Since(at))
	}
	return summarize(times, time.Since(began))
}

// leader returns the leader, once all nodes have all entries.
func (c *cluster) leader() (leader replica.ID) {
	for _, id := range ids {
		leader = cmp.Or(c.last(id).Leader, leader, 1)
	}
	return leader
}

func (c *cluster) load(at replica.ID, clients int, d time.Duration) measured {
	return *cmp.Or(c.call(at, order{Load: &load{Clients: clients, For: d}}).Measured, &measured{})
}

// failovers measures from the kill of a leader to the reply for a new entry.
func (c *cluster) failovers(kills int) measured {
	var times []time.Duration
	start := time.Now()
	for i := range kills {
		leader := c.leader()
		began := time.Now()
		c.kill(leader)
		c.call(leader%3+1, order{Request: Request{Client: "failover", Number: uint64(i + 1)}})
		times = append(times, time.Since(began))
		c.startAll()
	}
	return summarize(times, time.Since(start))
}

// syncs measures one of several writers, each with a file of its own.
func (c *cluster) syncs(files int, d time.Duration) measured {
	file, err := os.CreateTemp(c.dir, "probe")
	if !c.ok(err) {
		return measured{}
	}
	defer file.Close()
	for page, i := make([]byte, 4096), 0; i < probeBytes && err == nil; i += len(page) {
		_, err = file.Write(page)
	}
	c.ok(errors.Join(err, file.Sync()))
	var others sync.WaitGroup
	defer others.Wait()
	if files > 1 {
		others.Go(func() { c.syncs(files-1, d) })
	}
	var offset int64
	return c.repeat(d, func() error {
		offset = (offset + entryBytes) % (probeBytes - entryBytes)
		_, err := file.WriteAt([]byte(loadText), offset)
		return errors.Join(err, datasync(file))
	})
}

// roundTrips measures plain TCP to another process.
func (c *cluster) roundTrips(d time.Duration) measured {
	listener, err := listen()
	if !c.ok(err) {
		return measured{}
	}
	defer listener.Close()
	c.ok(listener.SetDeadline(time.Now().Add(patience)))
	c.send(1, order{Echo: listener.Addr().String()})
	connection, err := listener.Accept()
	if !c.ok(err) {
		return measured{}
	}
	defer connection.Close()
	buffer := make([]byte, entryBytes)
	return c.repeat(d, func() (err error) {
		if _, err = connection.Write(buffer); err == nil {
			_, err = io.ReadFull(connection, buffer)
		}
		return err
	})
}

// echo returns all bytes from an address. The other end reports failures.
func echo(address string) {
	if connection, err := net.Dial("tcp", address); err == nil {
		defer connection.Close()
		plain := struct{ io.ReadWriter }{connection} // read and write, not splice
		_, _ = io.Copy(plain, plain)
	}
}
