//go:build integration && linux

package hosts

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

// row is a fault, which lasts until the drill repairs it.
type row struct {
	name   string
	target time.Duration // 0: the row is a baseline for the others
	start  func(*testing.T) *site
	fault  func(*site)
}

var clusterRows = []row{
	{"cluster/killed", 0, startCluster, func(s *site) { s.a.kill() }},
	{"cluster/switched-off", 0, startCluster, (*site).switchOff},
	{"cluster/full-partition", 15 * time.Second, startCluster, func(s *site) { s.cutFromPeers(s.a) }},
	{"cluster/one-way-partition", 15 * time.Second, startCluster, func(s *site) {
		s.a.ignore(s.b.ip)
		s.a.ignore(s.c.ip)
	}},
	{"cluster/partial-partition", 15 * time.Second, startCluster, func(s *site) { s.a.cutFrom(s.b.host) }},
	{"cluster/drain-unreachable", 15 * time.Second, startCluster, (*site).drainUnreachable},
	{"cluster/cut-from-database", 10 * time.Second, startCluster, func(s *site) {
		s.a.cutFromHub(primaryIP)
		s.a.cutFromHub(standbyIP)
	}},
	{"cluster/silent-primary", promoteAfter + 5*time.Second, startCluster, (*site).failOver},
}

var replicaRows = []row{
	{"replicas/killed", 0, startReplicas, func(s *site) { s.a.kill() }},
	{"replicas/switched-off", 0, startReplicas, (*site).switchOff},
	{"replicas/full-disk", 5 * time.Second, startReplicas, func(s *site) { s.a.fillDisk() }},
	{"replicas/leader-cut-off", 5 * time.Second, startReplicas, func(s *site) { s.cutFromPeers(s.a) }},
	{"replicas/follower-cut-off", 5 * time.Second, startReplicas, func(s *site) { s.cutFromPeers(s.b) }},
}

const (
	// faultTimeMin lets a fault outlast leases and readiness checks, even if no client notices it at first.
	faultTimeMin = 10 * time.Second
	// promoteAfter is the time that a failover tool takes to notice the loss of the primary.
	promoteAfter = 3 * time.Second
)

func TestServiceResumesDuringEachFault(t *testing.T) {
	if !*enabled {
		t.Skip("a drill in network namespaces: -hosts runs it, as .ci/run hosts does")
	}
	prepareNamespaces(t)
	var table strings.Builder
	fmt.Fprintf(&table, lineFormat, "Seconds without service", "fault", "target", "repair", "calls", "")
	for _, r := range slices.Concat(fulltest.Sample(t, 1, clusterRows), fulltest.Sample(t, 1, replicaRows)) {
		t.Run(r.name, func(t *testing.T) {
			var m measurement
			t.Cleanup(func() { table.WriteString(r.line(m, t.Failed())) })
			r.run(t, &m)
		})
	}
	fmt.Print(table.String())
}

// measurement has the results of a row, as far as it came.
type measurement struct {
	fault, repair time.Duration // pauses after each
	caller        string        // that has waited longest during the fault
	calls         int
}

func (r row) run(t *testing.T, m *measurement) {
	s := r.start(t)
	s.await("the start", s.allReady)
	l := startLoad(s)
	s.await("service before the fault", l.nextRound())
	s.await("the normal state", s.settled)

	t.Logf("the fault begins at %s; a is %s, and b is %s", time.Now().Format(time.StampMilli), s.a.name, s.b.name)
	broken := l.now()
	lasted := time.After(faultTimeMin)
	r.fault(s)
	<-lasted
	s.await("service during the fault", l.nextRound())
	m.fault, m.caller = l.pauseSince(broken)
	s.await("two ready nodes during the fault", s.twoReady)

	repaired := l.now()
	s.repair()
	s.await("three ready nodes after the repair", s.allReady)
	s.await("service after the repair", l.nextRound())
	s.await("the last calls", l.stop())
	m.repair, _ = l.pauseSince(repaired)
	m.calls = l.checkHistory(t)
}

const lineFormat = "%-26s %6s %6s %6s %6v  %s\n"

func (r row) line(m measurement, failed bool) string {
	verdict := "ok"
	if failed {
		verdict = "FAILED"
	} else if r.target > 0 && m.fault > r.target {
		verdict = "above the target, for " + m.caller
	}
	return fmt.Sprintf(lineFormat, r.name, seconds(m.fault), seconds(r.target), seconds(m.repair), m.calls, verdict)
}

func seconds(d time.Duration) string {
	if d == 0 {
		return "-"
	}
	return fmt.Sprintf("%.1f", d.Seconds())
}

func (s *site) cutFromPeers(n *node) {
	for _, peer := range s.nodes() {
		if peer != n {
			n.cutFrom(peer.host)
		}
	}
}

// switchOff ends a, and keeps its kernel from closing the connections.
func (s *site) switchOff() {
	s.cutFromPeers(s.a)
	for _, ip := range []string{primaryIP, standbyIP, clientsIP} {
		s.a.cutFromHub(ip)
	}
	s.a.kill()
}

// drainUnreachable drains a at a node that cannot reach it.
func (s *site) drainUnreachable() {
	var own answer.Cluster
	s.await("the status", func() error { return s.a.ask(http.MethodGet, "/v1/cluster", &own) })
	s.cutFromPeers(s.a)
	s.await("the request to drain", func() error { return s.b.ask(http.MethodPost, "/v1/cluster/nodes/"+own.Node+"/drain", nil) })
	s.await("the end of the drain", func() error {
		var status answer.Cluster
		err := s.b.ask(http.MethodGet, "/v1/cluster", &status)
		if len(status.Moves) > 0 || slices.ContainsFunc(status.Nodes, func(n answer.ClusterNode) bool { return n.ID == own.Node && n.Groups > 0 }) {
			return fmt.Errorf("the nodes are %+v, with the moves %+v", status.Nodes, status.Moves)
		}
		return err
	})
}

// failOver switches the primary of the database off, and promotes its standby.
func (s *site) failOver() {
	noticed := time.After(promoteAfter)
	for _, n := range s.nodes() {
		n.cutFromHub(primaryIP)
	}
	s.primary.Kill()
	<-noticed
	must(s.t, s.standby.Promote())
}
