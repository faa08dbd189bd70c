package live

import (
	"fmt"
	"strconv"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/replica"
)

// The nodes have no heartbeat, so a lost wake-up stops the relay for good.
func TestNoMessageRequestOrTimerWaitsForAnotherInput(t *testing.T) {
	const hops = 1500
	c := &cluster{t: t}
	nodes := []member{c.start(c.config(1, 2)), c.start(c.config(2, 1))}
	for i, m := range nodes {
		m.do(func(p *puppet) {
			var link *replica.Link[int]
			var hop int
			pass := func() { link.Send(replica.ID(2-i), hop+1) }
			timer := replica.NewTimer(p.In("relay"), pass)
			link = replica.NewLink(p.In("relay"), func(_ replica.ID, got int) {
				p.store.Append(strconv.Itoa(got))
				switch hop = got; {
				case hop == hops:
					p.deliver("done")
				case hop%3 == 0:
					timer.Set(time.Duration(hop%50) * time.Microsecond)
				case hop%3 == 1:
					go m.TryAsk(func(*puppet) { pass() })
				default:
					pass()
				}
			})
			if p.deliver("ready"); i == 1 {
				pass()
			}
		})
		m.want("ready")
	}
	nodes[1].want("done")
}

type slowLog struct{ host.Log }

func (l slowLog) Append(f *host.Frame) error {
	time.Sleep(10 * time.Millisecond)
	return l.Log.Append(f)
}

func TestMessagesThatArriveDuringASyncShareTheNext(t *testing.T) {
	c := &cluster{t: t}
	config := c.config(2, 1)
	config.Log = slowLog{config.Log}
	entered, open := gate(t, &config)
	sender, receiver := c.start(c.config(1, 2)), c.start(config)
	receiver.do(func(p *puppet) {
		replica.NewLink(p.In("stored"), func(_ replica.ID, m string) { p.store.Append(m) })
		p.deliver("ready")
	})
	receiver.want("ready")
	var link *replica.Link[string]
	sender.do(func(p *puppet) {
		link = replica.NewLink(p.In("stored"), func(replica.ID, string) {})
		link.Send(2, "first")
	})
	<-entered
	for n := range 100 {
		sender.do(func(p *puppet) { link.Send(2, fmt.Sprint(n)); p.deliver("sent") })
		<-sender.delivered
	}
	sender.send(2, "last")
	open()
	if receiver.want("n1: last"); receiver.Statistics().Syncs > 50 {
		t.Errorf("got %d syncs for 101 messages", receiver.Statistics().Syncs)
	}
}
