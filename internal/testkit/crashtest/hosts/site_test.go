//go:build integration && linux

package hosts

import (
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/launcher"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/child"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/database"
)

var (
	patience = flag.Duration("patience", 2*time.Minute, "time after which a row fails if service has not resumed")
	showLogs = flag.Bool("logs", false, "print the logs of the nodes for rows that pass, too")
)

// node is a host with its server.
type node struct {
	*host
	flags  []string
	server *child.Server // nil: the drill has ended it
	log    child.Log
}

func (n *node) address() string { return n.ip + ":7070" }

func (n *node) start() {
	serve := launcher.Self("serve", "--insecure", "--listen", n.address(), "--advertise", n.ip+":7071")
	var err error
	n.server, err = child.Start(child.Config{Command: slices.Concat([]string{"ip", "netns", "exec", n.name}, serve, n.flags), Log: &n.log})
	must(n.t, err)
}

func (n *node) kill() {
	if n.server == nil {
		return
	}
	if !n.server.Running() {
		n.t.Errorf("the server of %s has ended by itself: %v", n.name, n.server.Err())
	}
	n.server.Kill()
	n.server = nil
}

// operator uses a new connection for each request, because the old ones may have been cut.
var operator = &http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: 10 * time.Second}

// ask makes a request, and decodes its response unless result is nil.
func (n *node) ask(method, path string, result any) error {
	request, err := http.NewRequestWithContext(n.t.Context(), method, "http://"+n.address()+path, nil)
	if err != nil {
		return err
	}
	response, err := operator.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if response.StatusCode >= http.StatusMultipleChoices {
		return fmt.Errorf("%s at %s: %s: %s", path, n.name, response.Status, body)
	}
	if err != nil || result == nil {
		return err
	}
	return json.Unmarshal(body, result)
}

func (n *node) ready() error { return n.ask(http.MethodGet, "/readyz", nil) }

// site is a cluster or a set of replicas. Among replicas, a is the leader when the fault begins.
type site struct {
	t                *testing.T
	a, b, c          *node
	primary, standby *database.Server
	settled          func() error // reports why the site is not in its normal state
}

func (s *site) nodes() []*node { return []*node{s.a, s.b, s.c} }

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// await waits until a check returns nil.
func (s *site) await(what string, check func() error) {
	s.t.Helper()
	for began := time.Now(); ; time.Sleep(100 * time.Millisecond) {
		isLast := time.Since(began) > *patience
		err := check()
		if err == nil {
			return
		}
		if isLast {
			s.t.Fatalf("waited %v for %s: %v", *patience, what, err)
		}
	}
}

func (s *site) startNodes(flags func(*host) []string) {
	start := func(number int) *node {
		n := &node{host: newHost(s.t, number)}
		n.flags = flags(n.host)
		n.start()
		s.t.Cleanup(func() {
			n.kill()
			if s.t.Failed() || *showLogs {
				s.t.Logf("log of %s:\n%s", n.name, &n.log)
			}
		})
		return n
	}
	s.a = start(1)
	s.b = start(2)
	s.c = start(3)
}

// startCluster starts three nodes, and a database with a synchronous standby.
func startCluster(t *testing.T) *site {
	const logins = "/run/pg_hba.conf"
	must(t, os.WriteFile(logins, []byte("host all,replication all all trust\n"), 0o644))
	must(t, os.Chmod(logins, 0o644)) // a umask could hide it from the user of PostgreSQL
	s := &site{t: t}
	s.settled = s.sharesEqually
	settings := []string{"listen_addresses=0.0.0.0", "hba_file=" + logins}
	var err error
	s.primary, err = database.New(t.Context(), settings...)
	must(t, err)
	t.Cleanup(func() { must(t, s.primary.Remove()) })
	s.standby, err = s.primary.NewStandby(t.Context())
	must(t, err)
	t.Cleanup(func() { must(t, s.standby.Remove()) })
	must(t, s.primary.WaitForStandby(t.Context()))
	address := fmt.Sprintf("postgres://holdfast@%s:%s,%s:%s/postgres?sslmode=disable", primaryIP, portOf(s.primary), standbyIP, portOf(s.standby))
	s.startNodes(func(*host) []string { return []string{"--cluster", address} })
	return s
}

func portOf(s *database.Server) string {
	address, _ := url.Parse(s.URL()) // package database has made it
	return address.Port()
}

func (s *site) sharesEqually() error {
	var status answer.Cluster
	if err := s.b.ask(http.MethodGet, "/v1/cluster", &status); err != nil {
		return err
	}
	lacksShare := func(n answer.ClusterNode) bool {
		return n.State != answer.StateServing || n.Groups < len(status.Groups)/3
	}
	if len(status.Nodes) != 3 || len(status.Moves) > 0 || slices.ContainsFunc(status.Nodes, lacksShare) {
		return fmt.Errorf("the nodes are %+v", status.Nodes)
	}
	return nil
}

func startReplicas(t *testing.T) *site {
	s := &site{t: t}
	s.settled = s.findLeader
	list := fmt.Sprintf("%s1:7071,%[1]s2:7071,%[1]s3:7071", subnet)
	s.startNodes(func(h *host) []string { return []string{"--replicas", list, "--data", h.disk + "/data"} })
	return s
}

// findLeader makes a the leader of three sound replicas.
func (s *site) findLeader() error {
	var status answer.Replicas
	if err := s.b.ask(http.MethodGet, "/v1/replicas", &status); err != nil {
		return err
	}
	if status.Leader == 0 || status.Problem != "" || slices.ContainsFunc(status.Members, func(m answer.Replica) bool { return m.Problem != "" }) {
		return fmt.Errorf("the replicas are %+v", status)
	}
	switch fmt.Sprint(subnet, status.Leader) {
	case s.b.ip:
		s.a, s.b = s.b, s.a
	case s.c.ip:
		s.a, s.c = s.c, s.a
	}
	return nil
}

func (s *site) allReady() error { return errors.Join(s.a.ready(), s.b.ready(), s.c.ready()) }

// twoReady returns an error if a fault has made more than one node unready.
func (s *site) twoReady() error {
	var failures []error
	for _, n := range s.nodes() {
		if n.server == nil {
			failures = append(failures, fmt.Errorf("%s does not run", n.name))
		} else if err := n.ready(); err != nil {
			failures = append(failures, err)
		}
	}
	if len(failures) > 1 {
		return errors.Join(failures...)
	}
	return nil
}

// repair ends all faults of the hosts, and starts the servers that do not run.
func (s *site) repair() {
	for _, n := range s.nodes() {
		n.repair()
	}
	for _, n := range s.nodes() {
		if n.server == nil {
			n.start()
		}
	}
}
