//go:build integration

package teams

import (
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"
)

// This file measures the costs of calls and waits between two real processes.

const (
	// waitingOrders is the number of orders that await their shipments at once.
	waitingOrders = 12000
	// delaySamples is the number of results whose delay is measured.
	delaySamples = 100
	// idleTime covers two questions of each remote poller, which the callee holds for 25 seconds.
	idleTime = time.Minute

	metricRecords = "holdfast_log_records_total"
	metricCPU     = "process_cpu_seconds_total"
)

// meter drives a caller and a callee that each have 256 MiB, and otherwise the default settings.
type meter struct {
	*fleet
	b *testing.B
}

func newMeter(b *testing.B) meter {
	f := newProcessFleet(b, backOffice(), 1)
	for _, app := range f.apps() {
		f.processes(app).nodes[0].flags = []string{"--memory-bytes=256MiB", "--no-overload-control=false"}
	}
	f.launch()
	return meter{f, b}
}

// BenchmarkRecords counts the records that a call and a child add to the caller's log.
func BenchmarkRecords(b *testing.B) {
	m := newMeter(b)
	const count = 50

	placed := 0
	recordsOf := func(scenario, want string) float64 {
		before := m.recordsAtRest()
		for range count {
			placed++
			m.place(scenario, placed)
			m.wantResult(placed, want)
		}
		return (m.recordsAtRest() - before) / count
	}

	for b.Loop() {
		alone := recordsOf(loneOrder, "")
		b.ReportMetric(recordsOf(loneCall, "")-alone, "records/call")
		b.ReportMetric(recordsOf(loneChild, "book")-alone, "records/child")
	}
}

// BenchmarkWaits lets 12,000 orders await their shipments, through an outage and a restart of each side.
func BenchmarkWaits(b *testing.B) {
	for b.Loop() {
		m := newMeter(b)
		m.reportDelays("alone", func(n int) {
			m.place(usualOrder, n)
			time.Sleep(100 * time.Millisecond)
		}, 0)

		// The orders of the second samples come on top, so that the last of those still has 12,000 neighbours.
		first, end := delaySamples, 2*delaySamples+waitingOrders
		m.forEach(first, end, func(n int) { m.place(usualOrder, n) })
		m.reportIdleness()
		m.reportDelays("crowded", func(int) {}, first)

		m.place(loneChild, end)
		m.wantResult(end, "book")

		m.reportOutage()
		m.reportStop(orders, "caller")
		m.fleet.start(orders)

		rest := first + delaySamples
		m.forEach(rest, end, m.scan)
		m.forEach(rest, end, func(n int) { m.wantResult(n, "book scanned") })
		m.awaitRest()
	}
}

func idOf(number int) string { return fmt.Sprintf("id%05d", number) }

func (m meter) place(scenario string, number int) {
	if _, err := order.Submit(m.client(orders), idOf(number), ticket{Scenario: scenario, ID: idOf(number)}); err != nil {
		m.b.Errorf("place order %d: %v", number, err)
	}
}

func (m meter) scan(number int) {
	if err := shipment.scan.Submit(m.client(shipping), idOf(number), "scanned"); err != nil {
		m.b.Errorf("scan shipment %d: %v", number, err)
	}
}

func (m meter) wantResult(number int, want string) {
	if got, err := order.Result(m.client(orders), idOf(number)); err != nil || got != want {
		m.b.Errorf("order %d: got %q and the error %v, want %q", number, got, err, want)
	}
}

// forEach works on a range of numbers with 32 clients.
func (m meter) forEach(first, end int, work func(number int)) {
	const clients = 32
	var all sync.WaitGroup
	for offset := range clients {
		all.Go(func() {
			for n := first + offset; n < end && !m.b.Failed(); n += clients {
				work(n)
			}
		})
	}
	all.Wait()

	if m.b.Failed() {
		m.b.FailNow()
	}
}

// reportDelays measures the time from the scan that ends a shipment to the result of its order.
func (m meter) reportDelays(situation string, prepare func(number int), first int) {
	var delays []time.Duration
	for n := first; n < first+delaySamples; n++ {
		prepare(n)
		began := time.Now()
		m.scan(n)
		m.wantResult(n, "book scanned")
		delays = append(delays, time.Since(began))
	}

	slices.Sort(delays)
	m.b.ReportMetric(delays[len(delays)/2].Seconds(), "s-median-delay-"+situation)
	m.b.ReportMetric(delays[len(delays)-1].Seconds(), "s-longest-delay-"+situation)
}

// reportIdleness measures the work of both sides while all orders wait.
func (m meter) reportIdleness() {
	records := m.recordsAtRest()
	caller, callee := m.metric(orders, metricCPU), m.metric(shipping, metricCPU)
	time.Sleep(idleTime)

	m.b.ReportMetric(m.metric(orders, metricRecords)-records, "idle-records")
	m.b.ReportMetric(100*(m.metric(orders, metricCPU)-caller)/idleTime.Seconds(), "%-idle-CPU-caller")
	m.b.ReportMetric(100*(m.metric(shipping, metricCPU)-callee)/idleTime.Seconds(), "%-idle-CPU-callee")
}

// reportOutage stops the callee, and counts the troubles in the caller's overview.
func (m meter) reportOutage() {
	m.reportStop(shipping, "callee")
	defer m.fleet.start(shipping)

	// By then each remote poller has failed several times.
	time.Sleep(20 * time.Second)
	var troubles []json.RawMessage
	m.must(json.Unmarshal([]byte(m.troubles(orders)), &troubles))
	m.b.ReportMetric(float64(len(troubles)), "troubles")
}

// reportStop stops an application, and reports how long that takes and the most memory that its process has had.
func (m meter) reportStop(app team, side string) {
	p := m.processes(app)
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", p.nodes[0].process.Pid()))
	m.must(err)
	m.b.ReportMetric(m.numberAfter("VmHWM:", status)/(1<<10), "MiB-peak-"+side)

	began := time.Now()
	p.stop()
	m.b.ReportMetric(time.Since(began).Seconds(), "s-stop-"+side)
}

// recordsAtRest waits until the caller has stopped writing, and returns the number of its records.
func (m meter) recordsAtRest() float64 {
	last := -1.0
	for range 100 {
		records := m.metric(orders, metricRecords)
		if records == last {
			return records
		}
		last = records
		time.Sleep(3 * time.Second)
	}
	m.b.Fatal("the caller keeps writing")
	return last
}

func (f *fleet) metric(app team, name string) float64 {
	text, err := f.request(app, "GET /metrics")
	f.must(err)
	return f.numberAfter(name+" ", text)
}

// numberAfter returns the number on the line with a prefix.
func (f *fleet) numberAfter(prefix string, text []byte) float64 {
	_, rest, found := strings.Cut(string(text), "\n"+prefix)
	if !found {
		f.t.Fatalf("no line begins with %q", prefix)
	}
	number, err := strconv.ParseFloat(strings.Fields(rest)[0], 64)
	f.must(err)
	return number
}
