//go:build integration

package rolling

import (
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/database"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// The formats in which the last release serves.
const (
	formatKept = 7 // with --keep-format; the first node of this tree raises it
	formatOld  = 8
)

const groups = 4

type mode string

const (
	single   mode = "single"
	replicas mode = "replicas"
	cluster  mode = "cluster"
)

// site has the processes and the data of one drill.
type site struct {
	t        *testing.T
	mode     mode
	servers  []*process
	workers  [2]*process
	database *database.Server // nil unless it is a cluster

	deployment string // the address of the services, once they are registered

	load     *load
	expected map[string][]string // the entries of each book but those of the load
	vigils   map[string]string   // the ID that each open watch has entered
	errands  []string            // that have failed, and wait for a restart
	rounds   int                 // of requests, each with its own IDs
}

// newSite starts the servers and the first worker with the last release, on data of a format.
func newSite(t *testing.T, m mode, format int, old, ours release) *site {
	s := &site{t: t, mode: m, expected: map[string][]string{}, vigils: map[string]string{}}
	s.addServers()
	as := append(role{roleFull}, s.startPartners(old, ours)...)

	var addresses []string
	for _, p := range s.servers {
		p.role = as
		addresses = append(addresses, p.address)
	}
	for i := range s.workers {
		s.workers[i] = newProcess(t, fmt.Sprint("worker ", i), "work", "--pool", pool, "--server", strings.Join(addresses, ","))
		s.workers[i].role = as
	}

	if format == formatKept {
		old = old.with("--keep-format")
	}
	s.startAll(old)
	s.workers[0].replace(old)
	s.awaitFormat(format)
	return s
}

func (s *site) addServers() {
	t := s.t
	addServer := func(flags ...string) {
		services := livetest.FreeAddress(t)
		flags = append(flags, "--partitions", strconv.Itoa(partitions), "--services", services)
		p := newServer(t, fmt.Sprint("server ", len(s.servers)), flags...)
		p.services = services
		s.servers = append(s.servers, p)
	}

	switch s.mode {
	case single:
		addServer("--data", t.TempDir())
	case replicas:
		peers := []string{livetest.FreeAddress(t), livetest.FreeAddress(t), livetest.FreeAddress(t)}
		for _, peer := range peers {
			// With the default heartbeat, a busy machine holds one election after another.
			addServer("--data", t.TempDir(), "--replicas", strings.Join(peers, ","), "--advertise", peer, "--heartbeat", "200ms")
		}
	case cluster:
		s.database = database.ForTest(t)
		for range 3 {
			addServer("--cluster", s.database.URL(), "--groups", strconv.Itoa(groups), "--advertise", livetest.FreeAddress(t))
		}
	}
}

// startPartners returns the addresses of the other applications. While the releases are mixed, each calls back a server
// of the other release.
func (s *site) startPartners(old, ours release) (addresses []string) {
	offices := [2]*process{s.servers[0], s.servers[len(s.servers)-1]}
	for i, r := range [2]release{old, ours} {
		p := newServer(s.t, "partner", "--data", s.t.TempDir(), "--partitions", "1")
		p.role = role{rolePartner, partners[i], offices[i].address}
		p.replace(r)
		addresses = append(addresses, p.address)
	}
	return addresses
}

func (s *site) startAll(r release) {
	for _, p := range s.servers {
		p.launch(r)
	}
	for _, p := range s.servers {
		p.awaitReady()
	}
}

// query returns the first column of a statement's rows. It must have the type text.
func (s *site) query(sql string) (values []string) {
	s.t.Helper()
	column, err := s.database.Column(s.t.Context(), sql)
	must(s.t, err)
	for _, value := range column {
		values = append(values, string(value))
	}
	return values
}

// format returns the format of the data. A node of a cluster learns of a raise late, so the tables are asked.
func (s *site) format() (int, error) {
	if s.mode == cluster {
		return strconv.Atoi(s.query(`SELECT format::text FROM holdfast.cluster`)[0])
	}

	p := s.servers[0]
	if s.mode == replicas {
		p = s.leader()
	}
	text, err := p.ask("GET", "/v1/overview", "")
	if err != nil {
		return 0, err
	}
	var overview answer.Overview
	err = json.Unmarshal([]byte(text), &overview)
	return overview.Format, err
}

// awaitFormat waits for a format, and fails at once at a later one.
func (s *site) awaitFormat(want int) {
	s.t.Helper()
	await(s.t, func() error {
		got, err := s.format()
		if got > want {
			s.t.Fatalf("the data has format %d, want %d", got, want)
		}
		if err == nil && got != want {
			err = fmt.Errorf("the data has format %d, want %d", got, want)
		}
		return err
	})
}

// leader returns the replica that leads, once all that run name it.
func (s *site) leader() (leader *process) {
	s.t.Helper()
	await(s.t, func() error {
		var named []int
		for _, p := range s.servers {
			if !p.Running() {
				continue
			}
			text, err := p.ask("GET", "/v1/replicas", "")
			if err != nil {
				return err
			}
			var status answer.Replicas
			must(s.t, json.Unmarshal([]byte(text), &status))
			named = append(named, status.Leader)
		}

		if slices.Min(named) != slices.Max(named) || named[0] == 0 || !s.servers[named[0]-1].Running() {
			return fmt.Errorf("the replicas name the leaders %v", named)
		}
		leader = s.servers[named[0]-1]
		return nil
	})
	return leader
}

// electionsMax bounds the attempts to elect a replica. On a busy machine, another election may follow at once.
const electionsMax = 10

// elect kills replicas until one leads. It wins because the log of its only voter is shorter than its own.
func (s *site) elect(wanted *process) {
	s.t.Helper()
	for range electionsMax {
		leader := s.leader()
		if leader == wanted {
			return
		}
		voter := s.servers[slices.IndexFunc(s.servers, func(p *process) bool { return p != leader && p != wanted })]

		voter.kill()
		s.load.awaitProgress()
		leader.kill()
		voter.replace(voter.release)
		s.load.awaitProgress()
		leader.replace(leader.release)
	}
	s.t.Fatalf("%s is never elected", wanted)
}

// awaitShares waits until each node of a cluster owns a log group, and no move is planned.
func (s *site) awaitShares() {
	s.t.Helper()
	await(s.t, func() error {
		text, err := s.servers[0].ask("GET", "/v1/cluster", "")
		if err != nil {
			return err
		}
		var status answer.Cluster
		must(s.t, json.Unmarshal([]byte(text), &status))

		hasIdleNode := slices.ContainsFunc(status.Nodes, func(n answer.ClusterNode) bool { return n.Groups == 0 })
		hasIdleGroup := slices.ContainsFunc(status.Groups, func(g answer.ClusterGroup) bool { return g.State != answer.StateServing })
		if len(status.Nodes) != len(s.servers) || hasIdleNode || hasIdleGroup || len(status.Moves) > 0 {
			return fmt.Errorf("the nodes do not have their shares: %s", text)
		}
		return nil
	})
}

// giveWork lets a server own data: it becomes the leader, or gets its share of the log groups.
func (s *site) giveWork(p *process) {
	s.t.Helper()
	switch s.mode {
	case replicas:
		s.elect(p)
	case cluster:
		s.awaitShares()
	}
	s.load.awaitProgress()
}

// replace kills a process under the load, and starts a release in its place.
func (s *site) replace(p *process, r release) {
	s.t.Helper()
	s.t.Logf("%s is replaced by %s", p, r.name)
	p.replace(r)
	s.load.awaitProgress()
}
