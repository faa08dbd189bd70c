//go:build integration

package ordinary

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/database"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// fleet is a set of equal processes, with the guide's way to deploy them.
type fleet interface {
	open() error
	replace() error
	measureDisk(sample) error
}

// single is one server, which is stopped and started.
type single struct {
	*site
	dir     string
	running *process
}

func newSingle(s *site) fleet {
	s.addresses = s.freeAddresses(1)
	return &single{site: s, dir: s.t.TempDir()}
}

func (s *single) open() (err error) {
	s.running, err = s.start("server", s.addresses[0], s.serve("--data", s.dir)...)
	return err
}

func (s *single) replace() error {
	s.stop("server", s.running)
	return s.open()
}

// replicas are restarted one after another, and the leader last.
type replicas struct {
	*site
	dir     string
	peers   []string
	running [3]*process
}

func newReplicas(s *site) fleet {
	s.addresses = s.freeAddresses(3)
	if *heartbeat != 0 {
		s.serveFlags = append(s.serveFlags, "--heartbeat", heartbeat.String())
	}
	return &replicas{site: s, dir: s.t.TempDir(), peers: s.freeAddresses(3)}
}

func (r *replicas) arguments(i int) []string {
	return r.serve("--data", filepath.Join(r.dir, fmt.Sprint(i)), "--replicas", strings.Join(r.peers, ","), "--advertise", r.peers[i])
}

func (r *replicas) open() error {
	for i := range r.running {
		r.running[i] = r.launch("replica", r.addresses[i], r.arguments(i)...)
	}
	_, err := r.leader()
	return err
}

// leader waits for three sound voters, and returns the index of their leader.
func (r *replicas) leader() (index int, err error) {
	err = r.running[0].await("/v1/replicas", func(body []byte) bool {
		var status answer.Replicas
		if json.Unmarshal(body, &status) != nil || status.Leader == 0 || status.Problem != "" {
			return false
		}
		index = status.Leader - 1
		return !slices.ContainsFunc(status.Members, func(m answer.Replica) bool { return m.Problem != "" || m.Role != "voter" })
	})
	return index, err
}

func (r *replicas) replace() error {
	for old := []int{0, 1, 2}; len(old) > 0; old = old[1:] {
		leader, err := r.leader()
		if err != nil {
			return err
		}
		if old[0] == leader {
			slices.Reverse(old)
		}
		i := old[0]
		role := "follower"
		if i == leader {
			role = "leader"
		}
		r.stop(role, r.running[i])
		if r.running[i], err = r.start("replica", r.addresses[i], r.arguments(i)...); err != nil {
			return err
		}
	}
	return nil
}

// pair is two nodes or workers. A new one is ready before an old one stops.
type pair struct {
	*site
	role      string
	arguments func() []string
	free      []string   // addresses, in the order of their next use
	running   []*process // the oldest first
}

// cluster is a pair of nodes on PostgreSQL.
type cluster struct {
	database *database.Server
	*pair
}

func newCluster(s *site) fleet {
	server := database.ForTest(s.t)
	return clusterOn(s, server, server.URL(), 4)
}

// clusterOn returns a cluster of up to a number of nodes, which reach their database at an address.
func clusterOn(s *site, server *database.Server, address string, nodes int) cluster {
	// As the guide says, a step that begins while its log group waits to move gets only the rest of that wait.
	s.partner.AllowRepeatedSteps()
	s.addresses = s.freeAddresses(nodes)
	return cluster{server, &pair{site: s, role: "node", free: slices.Clone(s.addresses), arguments: func() []string {
		return s.serve("--cluster", address, "--advertise", livetest.FreeAddress(s.t))
	}}}
}

// open also waits until the second node has its share, so that no move meets the endless activity while it is young.
func (c cluster) open() error {
	if err := c.pair.open(); err != nil {
		return err
	}
	return c.running[1].await("/v1/cluster", func(body []byte) bool {
		var status answer.Cluster
		return json.Unmarshal(body, &status) == nil && len(status.Moves) == 0 && len(status.Nodes) == 2 &&
			status.Nodes[0].Groups == status.Nodes[1].Groups
	})
}

const (
	pool  = "shop"
	slots = "512" // One worker can take all attempts at the full rate, also those that have waited.
)

func newWorkers(s *site) fleet {
	return &pair{site: s, role: "worker", free: s.freeAddresses(3), arguments: func() []string {
		return []string{"work", "--pool", pool, "--slots", slots, "--server", strings.Join(s.addresses, ",")}
	}}
}

func (p *pair) add() error {
	added, err := p.start(p.role, p.free[0], p.arguments()...)
	p.free = p.free[1:]
	p.running = append(p.running, added)
	return err
}

func (p *pair) open() error {
	if err := p.add(); err != nil {
		return err
	}
	return p.add()
}

func (p *pair) replace() error {
	for _, old := range p.running {
		if err := p.add(); err != nil {
			return err
		}
		p.stop(p.role, old)
		p.running = p.running[1:]
		p.free = append(p.free, old.address)
	}
	return nil
}
