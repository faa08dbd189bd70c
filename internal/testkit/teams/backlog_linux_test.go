//go:build integration

package teams

import (
	"flag"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/testkit/faulttest"
)

// This file measures what requests that wait for another application cost the others, between two real processes.

const metricAttempts = "holdfast_activity_attempts_total"

var backlogOrders = flag.Int("orders", 200_000, "the number of orders in BenchmarkBacklogOfAnOutage")

// newBacklogMeter returns the shop, which has a hard limit of 512 MiB, and payments. The caller launches them.
func newBacklogMeter(b *testing.B) meter {
	f := newProcessFleet(b, backOffice(), 1)
	for _, app := range f.apps() {
		f.processes(app).role.Backlog = true
		f.processes(app).nodes[0].flags = []string{"--no-overload-control=false"}
	}
	f.processes(orders).dataKiB = 512 << 10
	return meter{f, b}
}

func (m meter) purchase(number int, account string) {
	if _, err := tillOrder.Submit(m.client(orders), idOf(number), account); err != nil {
		m.b.Errorf("place order %d: %v", number, err)
	}
}

// await polls until a condition holds.
func (m meter) await(what string, every time.Duration, holds func() bool) {
	began := time.Now()
	for ; !holds(); time.Sleep(every) {
		if time.Since(began) > 10*time.Minute {
			m.b.Fatalf("after ten minutes, it is not true that %s", what)
		}
	}
}

// logPhase logs the work of the shop up to the end of a phase. The benchmark takes minutes, and -v shows it at once.
func (m meter) logPhase(name string) {
	m.b.Logf("%s after %.0f s: %.0f s of CPU, %.0f attempts, %.0f records, %.0f instances in memory, %.0f MiB resident", name, m.b.Elapsed().Seconds(),
		m.metric(orders, metricCPU), m.sumOf(orders, metricAttempts), m.metric(orders, metricRecords),
		m.sumOf(orders, "holdfast_store_instances_in_memory"), m.sumOf(orders, "process_resident_memory_bytes")/(1<<20))
}

func (m meter) charges(account string) int {
	count, err := countTill.Call(m.client(payments), account, holdfast.None)
	m.must(err)
	return count
}

// awaitRetries waits until the overview of the shop counts a number of requests that are retried.
func (m meter) awaitRetries(count int) {
	m.await("the overview counts all requests", 2*time.Second, func() bool {
		var overview struct{ Troubles []struct{ Count int } }
		m.get(orders, "/v1/overview", &overview)
		return len(overview.Troubles) == 1 && overview.Troubles[0].Count == count
	})
}

// sumOf returns the sum of the series of a metric whose names and labels have all the parts.
func (m meter) sumOf(app team, parts ...string) (sum float64) {
	text, err := m.request(app, "GET /metrics")
	m.must(err)
	for line := range strings.Lines(string(text)) {
		matches := strings.HasPrefix(line, parts[0])
		for _, part := range parts[1:] {
			matches = matches && strings.Contains(line, part)
		}
		if matches {
			sum += m.numberAfter("", []byte("\n"+line[strings.LastIndexByte(line, ' '):]))
		}
	}
	return sum
}

// BenchmarkBacklogOfAnOutage places orders while payments is down. It fails unless the shop accepts them all, serves
// another client meanwhile, and charges each once afterwards.
func BenchmarkBacklogOfAnOutage(b *testing.B) {
	const accounts, quietTime = 1000, 15 * time.Second
	count := *backlogOrders / accounts * accounts

	for b.Loop() {
		m := newBacklogMeter(b)
		m.launch()
		m.processes(m.layout[payments]).kill()

		// Each thousandth order comes with an update that has nothing to do with payments.
		began, longest := time.Now(), make([]time.Duration, count/accounts)
		m.forEach(0, count, func(n int) {
			m.purchase(n, idOf(n%accounts))
			if asked := time.Now(); n%accounts == 0 {
				if _, err := raiseCount.Call(m.client(orders), idOf(n), holdfast.None); err != nil {
					b.Errorf("an unrelated update: %v", err)
				}
				longest[n/accounts] = time.Since(asked)
			}
			if n > 0 && n%(10*accounts) == 0 {
				m.logPhase(fmt.Sprint("order ", n))
			}
		})
		b.ReportMetric(time.Since(began).Seconds(), "s-to-accept")
		b.ReportMetric(slices.Max(longest).Seconds(), "s-longest-unrelated-call")
		b.ReportMetric(m.sumOf(orders, "holdfast_http_requests_total", `"429"`), "refusals")
		m.logPhase("accepted")
		m.awaitRetries(count)
		m.logPhase("counted")

		attempts, cpu := m.sumOf(orders, metricAttempts), m.metric(orders, metricCPU)
		time.Sleep(quietTime)
		b.ReportMetric(m.sumOf(orders, metricAttempts)-attempts, "attempts-in-15s")
		b.ReportMetric(100*(m.metric(orders, metricCPU)-cpu)/quietTime.Seconds(), "%-CPU-in-outage")
		m.logPhase("waited")

		m.fleet.start(m.layout[payments])
		began = time.Now()
		m.await("a charge has arrived", 100*time.Millisecond, func() bool { return m.sumOf(payments, "holdfast_http_requests_total", `route="call"`) > 0 })
		b.ReportMetric(time.Since(began).Seconds(), "s-to-first-charge")
		m.await("all charges have answers", time.Second, func() bool { return m.sumOf(orders, metricAttempts, "succeeded") >= float64(count) })
		m.await("all orders have ended", time.Second, func() bool {
			var open struct{ Workflows []struct{} }
			m.get(orders, "/v1/workflows?is=active&limit=1", &open)
			return len(open.Workflows) == 0
		})
		b.ReportMetric(time.Since(began).Seconds(), "s-to-drain")
		m.logPhase("drained")

		m.forEach(0, accounts, func(n int) {
			if got, err := countTill.Call(m.client(payments), idOf(n), holdfast.None); got != count/accounts {
				b.Errorf("account %d: got %d charges and the error %v, want %d", n, got, err, count/accounts)
			}
		})
		b.ReportMetric(float64(strings.Count(m.servers[orders].log(), "short of memory")), "shortages")
		m.reportStop(orders, "caller")
	}
}

// BenchmarkCallBesideALock measures a call to a free account right after 10,000 calls to a locked one, and then in
// each of five seconds.
func BenchmarkCallBesideALock(b *testing.B) {
	const count = 10_000
	for b.Loop() {
		m := newBacklogMeter(b)
		m.launch()
		m.must(errorOf(auditTill.Submit(m.client(payments), "audit", "locked")))
		m.await("the account is locked", 10*time.Millisecond, func() bool {
			locks, err := m.request(payments, "GET /v1/locks")
			return err == nil && strings.Contains(string(locks), "audit")
		})

		call := func(number int) float64 {
			began := time.Now()
			m.must(errorOf(tillOrder.Call(m.client(orders), idOf(number), "free")))
			return time.Since(began).Seconds()
		}
		var within [20]float64
		m.forEach(0, count, func(n int) {
			if every := count / len(within); n%every == 0 {
				within[n/every] = call(2*count + n)
			}
			m.purchase(n, "locked")
		})
		b.ReportMetric(slices.Max(within[:]), "s-longest-call-in-burst")
		b.ReportMetric(call(count), "s-call-after-burst")

		longest := 0.0
		for n := range 5 {
			time.Sleep(time.Second)
			longest = max(longest, call(count+1+n))
		}
		b.ReportMetric(longest, "s-longest-later-call")
		m.processes(m.layout[payments]).kill()
		m.reportStop(orders, "caller")
	}
}

// BenchmarkMessagesToOneKey lets an entity send messages to one remote key, through a proxy that delays each request.
func BenchmarkMessagesToOneKey(b *testing.B) {
	for _, c := range []struct {
		delay time.Duration
		count int
	}{{0, 1000}, {10 * time.Millisecond, 200}, {35 * time.Millisecond, 100}} {
		b.Run(fmt.Sprint(c.delay), func(b *testing.B) {
			m := newBacklogMeter(b)
			callee := m.processes(m.layout[payments])
			proxy, err := faulttest.Start(faulttest.Config{Target: callee.nodes[0].address})
			m.must(err)
			defer proxy.Close()
			proxy.SetDelay(c.delay)
			callee.role.URLs[callee.role.App] = proxy.Address()
			m.launch()

			sent, reads := 0, 0
			for b.Loop() {
				m.must(errorOf(sendCharges.Call(m.client(orders), "one", c.count)))
				sent += c.count
				m.await("all messages have arrived", 20*time.Millisecond, func() bool {
					reads++
					return m.charges("one") == sent
				})
			}

			requests := m.sumOf(payments, "holdfast_http_requests_total", `route="submit"`) + m.sumOf(payments, "holdfast_http_requests_total", `route="call"`)
			b.ReportMetric(float64(sent)/b.Elapsed().Seconds(), "messages/s")
			b.ReportMetric((requests-float64(reads))/float64(sent), "requests/message")
		})
	}
}
