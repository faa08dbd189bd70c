//go:build integration

package conformance

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/holdfast-io/holdfast/internal/testkit/kafkatest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

const (
	tenantLimit = 2
	cartsEach   = 4 // of a tenant: more than its limit
	itemsEach   = 8 // of a cart
)

var tenants = []string{"acme", "bolt", "cork"}

// turnstile is a probe that knows the invocations of each tenant between /in-TENANT?ID and /out-TENANT?ID. None gets
// out before its tenant has reached the limit.
type turnstile struct {
	mutex  sync.Mutex
	inside map[string][]string // by tenant
	peak   map[string]int
	left   map[string]bool // a visit may repeat, also late
}

func (s *turnstile) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	way, tenant, _ := strings.Cut(r.URL.Path[1:], "-")
	livetest.Wait(func() bool { return s.pass(way, tenant, r.URL.RawQuery) || r.Context().Err() != nil })
	_, _ = fmt.Fprint(w, 0)
}

func (s *turnstile) pass(way, tenant, id string) bool {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	switch {
	case way == "out" && s.peak[tenant] < tenantLimit:
		return false
	case way == "out":
		s.inside[tenant] = slices.DeleteFunc(s.inside[tenant], func(other string) bool { return other == id })
		s.left[id] = true
	case !s.left[id] && !slices.Contains(s.inside[tenant], id):
		s.inside[tenant] = append(s.inside[tenant], id)
		s.peak[tenant] = max(s.peak[tenant], len(s.inside[tenant]))
	}
	return true
}

func (s *turnstile) count() (left, peak int) {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	for _, n := range s.peak {
		peak = max(peak, n)
	}
	return len(s.left), peak
}

// Goal: a service in TypeScript consumes Kafka under a limit for each tenant and runs a report on a schedule, and nothing is lost
// or doubled. Method: server and service are killed after each quarter of the records. The objects store what they have got.
func TestDrillOfSourceAndScheduleKeepsTheLimitOfEachTenant(t *testing.T) {
	s := newStage(t, typeScript)
	broker := kafkatest.Start(t)
	gate := &turnstile{inside: map[string][]string{}, peak: map[string]int{}, left: map[string]bool{}}
	outside := livetest.NewUnstartedServer(t, gate)
	outside.Start()
	t.Cleanup(outside.Close)
	s.probe.url = outside.URL
	u := s.single(t, "--broker", "main=kafka://"+broker.Address)
	service := s.addService(t, typeScript)
	u.register(service.address)

	records := produceOrders(t, broker.Address)
	u.command("service", "limit", "Object/run", "--each-key", "--concurrency", fmt.Sprint(tenantLimit))
	u.command("schedules", "put", "service/Object/report/run", "often", `[["append","a",1],["header","holdfast-due"]]`,
		"--every", "1s", "--overlap", "wait", "--catch-up", "1h")
	u.command("source", "set", "orders", "--from", "main/orders", "--to", "service/Object/run", "--limit-key", "header.tenant")
	for n, victims := range [][]*process{{u.server}, {service}, {service, u.server}} {
		livetest.Eventually(t, "another quarter is done", func() bool { left, _ := gate.count(); return left >= (n+1)*records/4 })
		for _, p := range victims {
			p.kill()
			p.start(t)
		}
		u.awaitReady()
	}
	livetest.Eventually(t, "each record is taken", func() bool {
		return strings.Contains(u.admin("GET", "v1/sources/orders", "").body, fmt.Sprintf(`"lag":0,"open":0,"taken":%d,"dead_letters":0`, records))
	})
	for _, tenant := range tenants {
		for cart := range cartsEach {
			u.call(fmt.Sprintf("Object/%s%d/shared", tenant, cart), `[["get","a"]]`, `[[`+repeat(itemsEach, "#")+`]]`)
		}
	}
	if left, peak := gate.count(); left != records || peak != tenantLimit {
		t.Errorf("got %d invocations, and %d of a tenant at once; want %d and %d", left, peak, records, tenantLimit)
	}
	u.checkReports()
}

// produceOrders fills a new topic, and returns the number of its records.
func produceOrders(t *testing.T, address string) int {
	client, err := kgo.NewClient(kgo.SeedBrokers(address), kgo.DefaultProduceTopic("orders"))
	check(t, err)
	defer client.Close()
	_, err = kadm.NewClient(client).CreateTopic(t.Context(), 3, 1, nil, "orders")
	check(t, err)
	var records []*kgo.Record
	for item := range itemsEach {
		for _, tenant := range tenants {
			for cart := range cartsEach {
				script := fmt.Sprintf(`[["visit","in-%s"],["append","a",%d],["sleep",50],["visit","out-%[1]s"]]`, tenant, item+1)
				r := kgo.KeyStringRecord(fmt.Sprint(tenant, cart), script)
				r.Headers = []kgo.RecordHeader{{Key: "tenant", Value: []byte(tenant)}}
				records = append(records, r)
			}
		}
	}
	check(t, client.ProduceSync(t.Context(), records...).FirstErr())
	return len(records)
}

// checkReports stops the schedule when it has caught up, and wants one report for each of its times.
func (u *user) checkReports() {
	const path = "v1/schedules/service%2FObject%2Freport%2Frun/often"
	isIdle := func() bool {
		shown := u.admin("GET", path, "").body
		return strings.Contains(shown, `"last_run"`) && !strings.Contains(shown, `"running"`)
	}
	livetest.Eventually(u, "the schedule has caught up", isIdle)
	u.has(u.admin("POST", path+"/pause", ""), 200, "paused")
	livetest.Eventually(u, "the last report has ended", isIdle)
	var page struct{ Workflows []struct{ ID string } }
	check(u.T, json.Unmarshal([]byte(u.admin("GET", "v1/workflows?name=invocation&attribute=key=report&limit=1000", "").body), &page))
	var times []time.Time
	for _, report := range page.Workflows {
		var due []time.Time
		check(u.T, json.Unmarshal([]byte(u.attach(report.ID).body), &due))
		times = append(times, due...)
	}
	slices.SortFunc(times, time.Time.Compare)
	for n, due := range times {
		if !due.Equal(times[0].Add(time.Duration(n) * time.Second)) {
			u.Fatalf("got reports for %v, want one for each second", times)
		}
	}
	u.call("Object/report/shared", `[["get","a"]]`, `[[`+repeat(len(times), "1")+`]]`)
}
