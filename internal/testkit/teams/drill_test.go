//go:build integration && unix

package teams

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/holdfast-io/holdfast/internal/api/access/accesstest"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/database"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/internal/testkit/releasetest"
)

// This file plays the table on real processes.

const (
	// players is the number of scenarios that run at once.
	players = 12

	// scenariosPerBlow lets the applications make progress between two blows, so that none is blamed on an input.
	scenariosPerBlow = 15
)

// performUnder plays the scenarios that can share servers, again and again, until each has run and all blows have fallen.
func (f *fleet) performUnder(t *testing.T, blows ...func()) {
	offered := realServers
	if f.isSplit {
		offered |= severalApps
	}
	scenarios := fitting(allScenarios(), offered)

	var begun, ended atomic.Int64
	var calm atomic.Bool
	var all sync.WaitGroup
	for range players {
		all.Go(func() {
			for next := int(begun.Add(1)) - 1; next < len(scenarios) || !calm.Load(); next = int(begun.Add(1)) - 1 {
				s := scenarios[next%len(scenarios)]
				t.Run(s.name, func(t *testing.T) { f.perform(t, s) })
				ended.Add(1)
			}
		})
	}

	func() {
		defer all.Wait()
		defer calm.Store(true)
		for _, blow := range blows {
			due := ended.Load() + scenariosPerBlow
			livetest.Eventually(f.t, "scenarios end", func() bool { return ended.Load() >= due })
			blow()
		}
	}()
	f.audit()
	f.t.Logf("%d scenarios under %d blows", len(f.played), len(blows))
}

// crashes returns blows that each kill one node of an application, in turn.
func (f *fleet) crashes(apps ...team) (blows []func()) {
	counts := map[team]int{}
	for _, app := range apps {
		p := f.processes(f.layout[app])
		n := p.nodes[counts[p.role.App]%len(p.nodes)]
		counts[p.role.App]++
		blows = append(blows, func() { p.crash(n) })
	}
	return blows
}

// Goal: a kill of either side changes no value. Method: the scenarios run side by side while the processes are killed in turn.
func TestScenariosSurviveKills(t *testing.T) {
	fulltest.Slow(t, "kills processes")
	for name, l := range map[string]layout{"monolith": monolith(), "split": split()} {
		t.Run(name, func(t *testing.T) {
			f := newProcessFleet(t, l, 1)
			f.launch()
			f.performUnder(t, f.crashes(orders, payments, shipping, orders, shipping, payments)...)
		})
	}
}

// Goal: outages, disturbances, a restore and a repartition change no value over real connections. Method: each such scenario
// gets processes of its own.
func TestOutagesOfProcesses(t *testing.T) {
	fulltest.Slow(t, "kills processes")
	scenarios := fitting(allScenarios(), realServers|outages|directories|severalApps)
	scenarios = slices.DeleteFunc(scenarios, func(s scenario) bool { return s.needs&outages == 0 })

	// The tests in virtual time play the other scenarios too, but not those that need directories.
	sampled := fulltest.Sample(t, 3, scenarios)
	for _, s := range scenarios {
		if s.needs&directories == 0 && !slices.ContainsFunc(sampled, func(other scenario) bool { return other.name == s.name }) {
			continue
		}
		for name, l := range map[string]layout{"monolith": monolith(), "split": split()} {
			if name == "monolith" && s.needs&severalApps != 0 {
				continue
			}
			t.Run(name+"/"+s.name, func(t *testing.T) {
				t.Parallel()
				f := newProcessFleet(t, l, 1)
				f.addGateways()
				f.launch()
				f.perform(t, s)
				f.audit()
			})
		}
	}
}

// Goal: the guide's configuration of nginx is enough. Method: it ends TLS before each application, while they are killed.
func TestScenariosWithTLSBehindNginx(t *testing.T) {
	fulltest.Slow(t, "kills processes")
	site := accesstest.NewSite(t)
	f := newProcessFleet(t, split(), 1)
	for _, app := range f.apps() {
		p := f.processes(app)
		listener := livetest.Listen(t)
		livetest.NginxWithTLS(t, listener, site.TLSCert, site.TLSKey,
			fmt.Sprintf("error_log stderr crit; client_max_body_size 8m; location / { proxy_pass http://%s; }", p.nodes[0].address))
		p.role.URLs[app] = "https://" + strings.Replace(listener.Addr().String(), "127.0.0.1", "localhost", 1)
		p.role.Authority = site.TLSClientCA
	}

	f.launch()
	f.performUnder(t, f.crashes(shipping, payments, orders)...)
}

// Goal: a change of leaders changes no value. Method: caller and callee have three replicas each, and each replica is killed.
func TestScenariosOnReplicas(t *testing.T) {
	fulltest.Slow(t, "kills processes")
	f := newProcessFleet(t, backOffice(), 3)
	for _, app := range f.apps() {
		peers := []string{livetest.FreeAddress(t), livetest.FreeAddress(t), livetest.FreeAddress(t)}
		for i, n := range f.processes(app).nodes {
			// With the default heartbeat, a busy machine holds one election after another.
			n.flags = append(n.flags, "--replicas="+strings.Join(peers, ","), "--advertise="+peers[i], "--heartbeat=300ms")
		}
	}

	f.launch()
	f.performUnder(t, f.crashes(orders, shipping, orders, shipping, orders, shipping)...)
}

const clusterGroups = 4

// makeClusters puts the data of each application into a schema of PostgreSQL.
func (f *fleet) makeClusters() {
	url := database.ForTest(f.t).URL()
	for _, app := range f.apps() {
		for _, n := range f.processes(app).nodes {
			n.data = ""
			n.flags = []string{fmt.Sprintf("--cluster=%s?schema=%s", url, app), "--partitions=8", fmt.Sprint("--groups=", clusterGroups),
				"--advertise=" + livetest.FreeAddress(f.t)}
		}
	}
}

// Goal: requests and waits follow the log groups of both sides. Method: all groups move again and again, and nodes are killed.
func TestScenariosOnClustersWhoseLogGroupsMove(t *testing.T) {
	fulltest.Slow(t, "kills processes")
	f := newProcessFleet(t, backOffice(), 2)
	f.makeClusters()
	f.launch()

	moveCaller := func() { f.moveGroups(orders) }
	moveCallee := func() { f.moveGroups(shipping) }
	f.performUnder(t, slices.Concat([]func(){moveCallee, moveCaller, moveCallee, moveCaller}, f.crashes(shipping, orders))...)
}

// moveGroups moves each log group of a cluster to another node, and waits for its arrival.
func (f *fleet) moveGroups(app team) {
	var cluster struct {
		Nodes  []struct{ ID string }
		Groups []struct{ Owner string }
	}
	ownerOf := func(group int) string {
		cluster.Groups = nil
		f.get(app, "/v1/cluster", &cluster)
		return cluster.Groups[group].Owner
	}

	for group := range clusterGroups {
		owner := ownerOf(group)
		other := cluster.Nodes[slices.IndexFunc(cluster.Nodes, func(n struct{ ID string }) bool { return n.ID != owner })].ID
		f.must(errorOf(f.request(app, fmt.Sprintf("%s /v1/cluster/groups/%d/move?node=%s", http.MethodPost, group, other))))
		livetest.Eventually(f.t, "the log group has moved", func() bool { return ownerOf(group) == other })
	}
}

// Goal: each kind of request has one effect at a callee of the last release, and none again after its upgrade. Method: that
// release is built from the history.
func TestRequestsReachACalleeOfTheLastRelease(t *testing.T) {
	if !fulltest.Named("LastRelease") {
		t.Skip("it compiles the last release: -run LastRelease runs it")
	}
	program := releasetest.Build(t, "./testdata/release")

	for name, prepare := range map[string]func(*fleet){"direct": func(*fleet) {}, "gateway": (*fleet).addGateways, "cluster": (*fleet).makeClusters} {
		t.Run(name, func(t *testing.T) {
			f := newProcessFleet(t, backOffice(), 1)
			prepare(f)
			f.processes(shipping).program = program
			f.launch()
			f.perform(t, upgradeScenario)
			f.audit()
		})
	}
}

var upgradeScenario = scenario{
	name:  "requests have one effect through the upgrade of their callee",
	needs: lastRelease,
	order: func(ctx flow, t ticket) (string, error) {
		depots.enter.Send(ctx, t.ID+"/sent", "announced")
		shipment.Send(ctx, t.ID+"/sent/run", parcel{Item: "lamp"})
		shipment.scan.Send(ctx, t.ID+"/signalled", "early")
		shipped := shipment.Start(ctx, t.ID, parcel{Item: "book"})
		if err := pay(ctx, t); err != nil {
			return "", err
		}
		return shipped.Await(ctx)
	},
	play: func(s *stage) {
		wantEffects := func() {
			s.wantOrder("completed: book")
			s.wantShipment("completed: book")
			s.wantAccount("charge")
			s.wantDepot("packed book")
			s.wantPage(page{shipping, depots, s.id + "/sent", "announced"})
			s.wantPage(page{shipping, depots, s.id + "/sent/run", "packed lamp"})
		}
		s.place()
		wantEffects()

		callee := s.fleet.processes(shipping)
		callee.stop()
		callee.program = ""
		s.fleet.start(shipping)

		s.linger()
		wantEffects()
	},
}
