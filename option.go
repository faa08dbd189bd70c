package holdfast

import (
	"strings"
	"time"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/service"
)

// CallOption is an option of Call.
type CallOption interface{ forCall(*client.Request) }

// SendOption is an option of Send and Submit.
type SendOption interface{ forSend(*client.Request) }

// Option is an option of Call, Send and Submit.
type Option interface {
	CallOption
	SendOption
}

type option func(*client.Request)

func (o option) forCall(r *client.Request) { o(r) }
func (o option) forSend(r *client.Request) { o(r) }

// IdempotencyKey makes all requests with the same target, handler and key one request:
// it is done once, and all callers get its result, as long as the server keeps keys (24
// hours unless configured). The same key with another input is [ErrUnprocessable].
//
// Updates and workflows deliver each message once without a key. There a key joins a call,
// message or signal with those of other turns and of clients, and gives its id to a run that is
// started without one. On their events and activities it fails the update, or parks the run.
func IdempotencyKey(key string) Option {
	return option(func(r *client.Request) { r.IdempotencyKey = key })
}

// Header adds metadata for handlers; see ctx.Header. Case does not matter. Workflows
// read only the headers of their start that [Carry] names.
func Header(name, value string) Option {
	return option(func(r *client.Request) {
		if r.Header == nil {
			r.Header = map[string]string{}
		}
		r.Header[strings.ToLower(name)] = value
	})
}

// Deadline makes a request that has not begun by t fail with [ErrDeadline]; a message
// becomes a dead letter. A call may be retried with the same idempotency key, a message
// or an event needs a new one. A signal with a deadline is [ErrInvalidArgument], or parks its sender.
func Deadline(t time.Time) Option {
	return option(func(r *client.Request) { r.Deadline = t })
}

// Schedule is the time of a reminder, or of a run of a workflow: [After], [At],
// [Every], [Cron], [CronIn] or [MonthlyIn]. Workflows also take a [Plan].
type Schedule interface{ schedule() *service.Schedule }

func untyped(when Schedule) *service.Schedule {
	if when == nil {
		return nil // its user reports it
	}
	return when.schedule()
}

// Delay is the earliest time at which a message is handled, made by [After] and [At].
// It is a [SendOption] and a [Schedule]. Calls cannot be delayed.
type Delay struct {
	after time.Duration
	at    time.Time // zero: after counts
}

// After returns a delay of d, which is from 0 to a hundred years.
func After(d time.Duration) Delay { return Delay{after: d} }

// At returns a delay until t. A time in the past is now.
func At(t time.Time) Delay { return Delay{at: t} }

func (d Delay) forSend(r *client.Request) { r.Delay, r.NotBefore = d.after, d.at }

func (d Delay) schedule() *service.Schedule { return &service.Schedule{After: d.after, At: d.at} }

// repeated is made by Every and Cron.
type repeated msg.Schedule

func (r repeated) schedule() *service.Schedule {
	return &service.Schedule{Repeat: (*msg.Schedule)(&r)}
}

// Every repeats with period d, at least a millisecond, first after d. Delays do not add
// up.
func Every(d time.Duration) Schedule { return repeated{Every: d} }

// Cron repeats by the calendar, in UTC: minute, hour, day of the month, month and day of
// the week, as in "0 3 * * *". L is the last day of a month, FRI#2 its second Friday, and FRI#L
// its last. @hourly, @daily, @weekly, @monthly and @yearly stand for five fields. An invalid text
// fails the turn that uses it.
func Cron(spec string) Schedule { return repeated{Cron: spec} }

// HandleOption is an option of a declaration.
type HandleOption interface{ declare(*service.Contract) }

type handleOption func(*service.Contract)

func (o handleOption) declare(c *service.Contract) { o(c) }

func contractOf(opts []HandleOption) (c service.Contract) {
	for _, o := range opts {
		if o != nil {
			o.declare(&c)
		}
	}
	return c
}

// Doc sets the description in the OpenAPI document.
func Doc(text string) HandleOption {
	return handleOption(func(to *service.Contract) { to.Doc = text })
}

// Creates lets an update create entities of a Strict kind; see [EntityOptions].
func Creates() HandleOption {
	return handleOption(func(to *service.Contract) { to.Creates = true })
}

// StartsRun lets a signal start a run if its id has no open one, as signal-with-start does in other systems.
// The workflow has [Void] as its input and result, and has no Tombstones, locks or queue.
//
// A run that succeeds continues with a new pass, as by Tail, if such a signal is left and the code has looked for one
// of that name with Await, Select or Ready. Other signals do not reach that pass. Starting signals that a run leaves
// in any other way become dead letters, also if it is terminated, or restarted from the beginning. So handle the
// error of each signal inside the run.
func StartsRun() HandleOption {
	return handleOption(func(to *service.Contract) { to.StartsRun = true })
}

// Alias adds a former name of a handler, a signal, a request or a machine's state, for callers,
// messages, journals and machines that still use it.
func Alias(name string) HandleOption {
	return handleOption(func(to *service.Contract) { to.Aliases = append(to.Aliases, name) })
}

// Drops removes stored fields that the state of an entity or machine does not have any
// more. Without it such fields are kept through every change, so that a renamed field
// or older code loses nothing. "Lines.Price" is a field of the structs in Lines.
//
// On a handler, signal, event or activity, Drops declares that its input or result has lost these
// fields on purpose; on a workflow, that any value in its runs has. Without it, the command
// "workflow check" fails for stored values with such a field, and a run with such an input is parked.
// A request through [Remote] waits while it has a value in a field that its receiver neither has nor drops.
func Drops(fields ...string) HandleOption {
	return handleOption(func(to *service.Contract) { to.Drops = append(to.Drops, fields...) })
}
