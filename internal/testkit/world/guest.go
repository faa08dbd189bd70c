package world

import (
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program"
)

// guest runs the code of an activity as a coroutine, so that the world goes on while
// the code waits for requests that it makes with holdfast.ClientFrom. A guest ends
// with its log group.
type guest struct {
	*Client
	group    *group
	deadline time.Duration // of the attempt, in virtual time; 0: none
	left     bool          // the attempt was interrupted
	returned func()        // called when the code has returned

	reportCalls func(msg.Calls)
	call        *guestCall // in progress; may be nil
}

// firstGuest is the number of the first guest. Clients have smaller numbers, so that
// each has its own random numbers.
const firstGuest = 1 << 24

func newGuest(in *group, name string, deadline time.Duration, run func(context.Context), returned func()) *guest {
	w := in.world
	w.guests++
	g := &guest{group: in, deadline: deadline, returned: returned}
	g.Client = w.newClient(name, firstGuest+w.guests, func(*Client) { run(program.WithCallWatcher(client.NewContext(in.executors.context, g), g)) })
	g.Stays = true
	g.firstDeadline = deadline
	in.guests = append(in.guests, g)
	return g
}

// start runs the code until it waits or returns.
func (g *guest) start() {
	g.ended = func() {
		g.group.guests = slices.DeleteFunc(g.group.guests, func(o *guest) bool { return o == g })
		g.returned()
	}
	g.resume()
}

var _ client.Conn = (*guest)(nil)

// Invoke implements client.Conn. It replaces the deadline of the context, which is one
// of the real clock, by that of the attempt on the world's clock.
func (g *guest) Invoke(ctx context.Context, r client.Request) (client.Reply, error) {
	return g.Conn().Invoke(&until{Context: ctx, world: g.world, deadline: g.deadline, left: &g.left}, r)
}

// requestCancel ends the context of the guest's attempt, because the engine has given up its step. A deadline
// that has passed on the world's clock stays the reason, although the context itself does not show it.
func (g *guest) requestCancel(ctx context.Context, cancel context.CancelFunc) {
	program.ResumptionOf(ctx).NoteCancelRequest(&until{Context: ctx, world: g.world, deadline: g.deadline, left: &g.left})
	cancel()
}

// interrupt ends every request that the guest waits for.
func (g *guest) interrupt() {
	g.call = nil
	g.endRequests()
}

func (g *guest) endRequests() {
	g.left = true
	for _, c := range slices.Clone(g.world.calls) {
		if c.client == g.Client {
			c.giveUp(errGone)
		}
	}
}

// stopGuests stops the guests of a log group that has ended. Their deferred functions
// run, but cannot make requests.
func (g *group) stopGuests() {
	for _, one := range g.guests {
		one.done = true
		one.stop()
	}
	g.guests = nil
}

// newRandom returns the random numbers of a client or guest, for one purpose.
func (w *World) newRandom(number, purpose uint64) *rand.Rand {
	return rand.New(rand.NewPCG(w.config.Seed, purpose+number))
}

// Sleep lets virtual time pass in the activity that has a context, as a remote system would. It returns an
// error if the attempt was interrupted. Outside of an activity it does nothing.
func Sleep(ctx context.Context, d time.Duration) error {
	g, ok := client.FromContext(ctx).(*guest)
	if ok && !g.sleep(&until{Context: ctx, world: g.world, deadline: g.deadline, left: &g.left}, d) {
		return context.Canceled
	}
	return nil
}

// Do makes one request from the activity that has a context, as the server's own activities do. It does not
// repeat the request.
func Do(ctx context.Context, r *msg.Request) msg.Reply {
	g := client.FromContext(ctx).(*guest)
	return door{g.Client}.Do(&until{Context: ctx, world: g.world, deadline: g.deadline, left: &g.left}, new(*r))
}
