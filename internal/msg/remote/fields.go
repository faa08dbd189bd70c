package remote

import (
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/codec"
)

// The numbers of fields are on the wire and in the log. They never change.

type (
	ref     msg.Ref
	replyTo msg.ReplyTo
)

func (r *ref) Fields(v *codec.Visitor) {
	v.Text(1, &r.Namespace)
	v.Text(2, &r.Kind)
	v.Text(3, &r.Key)
}

func (r *replyTo) Fields(v *codec.Visitor) {
	codec.Number(v, 1, 16, &r.Origin)
	v.Fingerprint(2, (*msg.Fingerprint)(&r.Invocation))
	v.Sub(3, (*ref)(&r.Target))
	codec.Number(v, 4, 64, &r.Run)
	codec.Number(v, 5, 64, &r.Step)
}

// Fields implements Noun.
func (t *Target) Fields(v *codec.Visitor) {
	v.Text(1, &t.App)
	v.Text(2, &t.Type)
	v.Text(3, &t.ID)
}

// Fields implements Noun.
func (c *Call) Fields(v *codec.Visitor) {
	v.Fingerprint(1, &c.Hash)
	codec.Number(v, 2, 32, &c.Occurrence)
}

// Fields implements Noun.
func (a *Address) Fields(v *codec.Visitor) {
	v.Sub(1, (*replyTo)(&a.Reply))
	v.Sub(2, (*ref)(&a.Entity))
	v.Text(3, &a.Request)
	v.Sub(4, &a.Call)
}

// Fields implements Noun.
func (i *Invocation) Fields(v *codec.Visitor) {
	v.Text(1, &i.Request)
	v.Text(2, &i.Flow)
	codec.Number(v, 3, 32, &i.Sequence)
	codec.Enum(v, 4, "InvocationKind", InvocationDelete, &i.Kind)
	v.Sub(5, &i.Target)
	v.Text(6, &i.Method)
	v.Text(7, &i.Path)
	v.Headers(8, &i.Headers)
	v.Text(9, &i.ContentType)
	v.Bytes(10, &i.Body)
	v.Sub(11, &i.To)
	v.Duration(12, &i.BusyTimeout)
	v.Duration(13, &i.StartWithin)
	v.Time(14, &i.StartBy)
	v.Text(15, &i.Parent)
	v.Text(16, &i.CancelWith)
	v.Text(1150, &i.Traceparent)
}

// Fields implements Noun.
func (r *Result) Fields(v *codec.Visitor) {
	codec.Number(v, 1, 16, &r.Status)
	v.Text(2, &r.ContentType)
	v.Headers(3, &r.Headers)
	v.Bytes(4, &r.Body)
	v.Text(5, &r.Failure)
}

// Fields implements Noun.
func (c *Change) Fields(v *codec.Visitor) {
	codec.Enum(v, 1, "ChangeKind", ChangeReset, &c.Kind)
	v.Text(2, &c.Field)
	v.Text(3, &c.Key)
	v.Bytes(4, &c.Value)
}

// Fields implements Noun.
func (o *Outgoing) Fields(v *codec.Visitor) {
	v.Sub(1, &o.Call)
	v.Sub(2, &o.Invocation)
	v.Text(3, &o.Topic)
	codec.Repeated(v, 4, &o.Changes)
}

// Fields implements Noun.
func (a *Assignment) Fields(v *codec.Visitor) {
	codec.Number(v, 1, 64, &a.Token)
	codec.Number(v, 2, 32, &a.Attempt)
	v.Sub(3, &a.Invocation)
	codec.Repeated(v, 4, &a.State)
	v.Bool(5, &a.Whole)
	v.Text(1150, &a.Traceparent)
}

// Fields implements Noun.
func (c *Completion) Fields(v *codec.Visitor) {
	codec.Number(v, 1, 64, &c.Token)
	codec.Number(v, 2, 32, &c.Attempt)
	v.Text(3, &c.Request)
	v.Sub(4, &c.Result)
	codec.Optional(v, 5, &c.Tail)
	v.Bool(6, &c.Release)
	codec.Repeated(v, 7, &c.Changes)
	codec.Repeated(v, 8, &c.Sends)
	v.Text(9, &c.Lost)
	v.Bool(10, &c.Unsent)
}

// Fields implements Noun.
func (r *Request) Fields(v *codec.Visitor) {
	codec.Enum(v, 1, "RequestKind", requestKindLast, &r.Kind)
	codec.Number(v, 2, 32, &r.Lane)
	codec.Number(v, 3, 64, &r.Number)
	v.Sub(4, &r.Target)
	codec.Optional(v, 5, &r.Invocation)
	v.Text(6, &r.Name)
	codec.Number(v, 7, 64, &r.Token)
	codec.Number(v, 8, 32, &r.Attempt)
	codec.Repeated(v, 9, &r.Sends)
	codec.Repeated(v, 10, &r.Changes)
	v.Sub(11, &r.Query)
	v.Bytes(12, &r.Body)
	v.Text(1150, &r.Traceparent)
}

// Fields implements Noun.
func (q *Query) Fields(v *codec.Visitor) {
	codec.Enum(v, 1, "QueryKind", QueryCount, &q.Kind)
	v.Text(2, &q.Field)
	v.Text(3, &q.Key)
}

// Fields implements Noun.
func (e *Entry) Fields(v *codec.Visitor) {
	v.Text(1, &e.Field)
	v.Text(2, &e.Key)
	v.Bytes(3, &e.Value)
}

// Fields implements Noun.
func (a *Answer) Fields(v *codec.Visitor) {
	codec.Number(v, 1, 32, &a.Lane)
	codec.Number(v, 2, 64, &a.Number)
	v.Sub(3, &a.Result)
	v.Bool(4, &a.Found)
	codec.Repeated(v, 5, &a.Entries)
	codec.Number(v, 6, 64, &a.Count)
	v.Numbers(7, &a.Counts)
}

// Fields implements Noun.
func (h *Hello) Fields(v *codec.Visitor) {
	codec.Number(v, 1, 32, &h.Version)
	v.Text(2, &h.Session)
	v.Text(3, &h.App)
	v.Texts(4, &h.Services)
	v.Texts(5, &h.Types)
	codec.Number(v, 6, 32, &h.Port)
	codec.Repeated(v, 7, &h.Live)
	codec.Repeated(v, 8, &h.Actors)
	v.Text(9, &h.Run)
	v.Bool(10, &h.More)
	v.Bool(1000, &h.Keeps)
	v.Text(1001, &h.Address)
	codec.Number(v, 1002, 32, &h.Slots)
	v.Text(1003, &h.Pool)
	v.Text(1004, &h.Code)
	v.Bool(1005, &h.Discards)
	v.Bool(1006, &h.Nonces)
	v.Bool(1010, &h.OnlyCalls)
	codec.Repeated(v, 1011, &h.Entities)
}

// Fields implements Noun.
func (e *EntityUse) Fields(v *codec.Visitor) {
	v.Text(1, &e.Kind)
	v.Text(2, &e.PersistenceID)
	v.Texts(3, &e.Services)
	v.Duration(4, &e.Age)
}

// Fields implements Noun.
func (a *Attempt) Fields(v *codec.Visitor) {
	codec.Number(v, 1, 64, &a.Token)
	codec.Number(v, 2, 32, &a.Attempt)
	v.Text(3, &a.Request)
}

// Fields implements Noun.
func (w *Welcome) Fields(v *codec.Visitor) {
	codec.Number(v, 1, 32, &w.Version)
	v.Text(2, &w.Server)
	v.Duration(3, &w.Lease)
	codec.Number(v, 4, 32, &w.BytesMax)
	codec.Number(v, 5, 32, &w.Window)
	v.Text(6, &w.Refused)
	v.Text(7, &w.Run)
	v.Bool(8, &w.Stale)
	// Field 1000 is reserved: release 0.10.0 sends it.
	codec.Optional(v, 1001, &w.View)
	v.Bool(1002, &w.Balances)
	v.Duration(1003, &w.WorkerLease)
	v.Bool(1010, &w.Relays)
	codec.Number(v, 1011, 32, &w.CompletionBytesMax)
}

// Fields implements Noun.
func (w *View) Fields(v *codec.Visitor) {
	v.Text(1, &w.Cluster)
	codec.Number(v, 2, 32, &w.Groups)
	v.Text(3, &w.Self)
	v.Texts(4, &w.Nodes)
	codec.Repeated(v, 5, &w.Claims)
}

// Fields implements Noun.
func (c *Claim) Fields(v *codec.Visitor) {
	codec.Number(v, 1, 16, &c.Group)
	codec.Number(v, 2, 64, &c.Epoch)
}

// Fields implements Noun.
func (r *Report) Fields(v *codec.Visitor) {
	v.Sub(1, &r.Claim)
	codec.Repeated(v, 2, &r.Live)
	codec.Repeated(v, 3, &r.Actors)
	v.Bool(4, &r.More)
}

// Fields implements Noun.
func (c *Credit) Fields(v *codec.Visitor) { codec.Number(v, 1, 32, &c.Bytes) }

// Fields implements Noun.
func (p *Ping) Fields(v *codec.Visitor) { v.Text(1, &p.Unready) }

// Fields implements Noun.
func (g *Goodbye) Fields(v *codec.Visitor) { v.Text(1, &g.Reason) }

// Fields implements Noun.
func (t *Taken) Fields(v *codec.Visitor) { v.Numbers(1, &t.Tokens) }

// Fields implements Noun.
func (i *Inactive) Fields(v *codec.Visitor) {
	v.Sub(1, &i.Actor)
	codec.Number(v, 1000, 64, &i.Token)
	v.Bool(1001, &i.Busy)
}

// Fields implements Noun.
func (e *Eviction) Fields(v *codec.Visitor) {
	v.Sub(1, &e.Actor)
	codec.Number(v, 2, 64, &e.Token)
	v.Bool(3, &e.Stale)
}
