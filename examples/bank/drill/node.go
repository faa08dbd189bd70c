package drill

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/url"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/crashtest/child"
	"github.com/holdfast-io/holdfast/internal/crashtest/database"
	"github.com/holdfast-io/holdfast/internal/remote/launcher"
)

// storage is the database of the cluster.
type storage struct {
	url              string
	primary, standby *database.Server // nil: the user has given the URL
}

// openStorage starts two servers of PostgreSQL, unless there is a URL. All commits of the
// first wait for the second.
func openStorage(ctx context.Context, address string) (*storage, error) {
	if address != "" {
		return &storage{url: address}, nil
	}
	s := &storage{}
	var err error
	if s.primary, err = database.New(ctx); err == nil {
		if s.standby, err = s.primary.NewStandby(ctx); err == nil {
			err = s.primary.WaitForStandby(ctx)
		}
	}
	if err != nil {
		s.close()
		return nil, fmt.Errorf("start a database: %w", err)
	}
	first, _ := url.Parse(s.primary.URL()) // package database has made it
	second, _ := url.Parse(s.standby.URL())
	first.Host += "," + second.Host
	s.url = first.String()
	return s, nil
}

// failOver kills the first server, and lets the second replace it.
func (s *storage) failOver() error {
	s.primary.Kill()
	return s.standby.Promote()
}

func (s *storage) close() {
	for _, server := range []*database.Server{s.primary, s.standby} {
		if server != nil {
			_ = server.Remove() // what is left is in the temporary directory
		}
	}
}

// node is a place for one process of the bank after another.
type node struct {
	number int
	listen string // after the first start, the address of the first
	server *child.Server
	log    child.Log
	joins  atomic.Int64 // of all its processes
	moves  atomic.Int64 // log groups that it has given to other nodes
}

// start starts a process and waits until it serves.
func (n *node) start(ctx context.Context, database string) (err error) {
	n.server, err = child.Start(child.Config{
		Command:     launcher.Self("serve", "--cluster", database, "--listen", n.listen, "--log-format", "json"),
		Environment: []string{serverVariable + "=1"}, Log: &n.log,
		Message: func(message string) {
			switch message {
			case "log group yielded":
				n.moves.Add(1)
			case "joined the cluster":
				n.joins.Add(1)
			}
		},
	})
	if err == nil {
		err = n.server.Wait(ctx)
	}
	if err != nil {
		return fmt.Errorf("node %d: %w", n.number, err)
	}
	n.listen = n.server.Address()
	return nil
}

// startAll starts the nodes and makes the client.
func (d *clusterDrill) startAll(ctx context.Context) error {
	var addresses []string
	for number := range d.config.nodes {
		n := &node{number: number + 1, listen: "127.0.0.1:0"}
		d.nodes = append(d.nodes, n)
		if err := n.start(ctx, d.database.url); err != nil {
			return err
		}
		addresses = append(addresses, n.listen)
	}
	d.bank = holdfast.Dial(strings.Join(addresses, ","))
	return nil
}

func (d *clusterDrill) killAll() {
	for _, n := range d.nodes {
		if n.server != nil && n.server.Running() {
			n.server.Kill()
		}
	}
}

const (
	// disturbEvery is the longest pause between two disturbances.
	disturbEvery = 3 * time.Second
	// frozenTime is longer than every lease: the other nodes take over.
	frozenTime = 7 * time.Second
)

// disturb disturbs one node after another until the end, and the database once.
func (d *clusterDrill) disturb(ctx context.Context, end time.Time) error {
	random := rand.New(rand.NewPCG(d.config.seed, 1<<32))
	failover := d.database.standby != nil
	for round := 0; time.Now().Before(end); round++ {
		d.progress.say(fmt.Sprintf("work, %d disturbances", round), "")
		if err := sleep(ctx, min(time.Until(end), rand64(random, disturbEvery))); err != nil {
			return err
		}
		if failover && time.Until(end) < d.config.duration/2 {
			failover = false
			d.progress.say("the database fails over", "")
			if err := d.database.failOver(); err != nil {
				return err
			}
			continue
		}
		n := d.nodes[random.IntN(len(d.nodes))]
		if err := d.disturbNode(ctx, n, round%3); err != nil {
			return err
		}
	}
	return nil
}

// disturbNode kills, stops or freezes the process of a node, and starts the next one.
func (d *clusterDrill) disturbNode(ctx context.Context, n *node, how int) error {
	switch how {
	case 0:
		d.progress.say(fmt.Sprintf("kill node %d", n.number), "")
		n.server.Kill()
		d.report.kills++
	case 1:
		d.progress.say(fmt.Sprintf("stop node %d", n.number), "")
		if err := stopServer(n.server); err != nil {
			return err
		}
	case 2:
		d.progress.say(fmt.Sprintf("freeze node %d", n.number), "")
		return d.freeze(ctx, n)
	}
	return n.start(ctx, d.database.url)
}

// freeze stops the process of a node for longer than its leases. It joins again by itself.
func (d *clusterDrill) freeze(ctx context.Context, n *node) error {
	if err := syscall.Kill(n.server.Pid(), syscall.SIGSTOP); err != nil {
		return fmt.Errorf("freeze node %d: %w", n.number, err)
	}
	defer syscall.Kill(n.server.Pid(), syscall.SIGCONT)
	return sleep(ctx, frozenTime)
}

func sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}
