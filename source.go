package holdfast

import "github.com/holdfast-io/holdfast/internal/program/service"

// SourceTarget is a [Signal], [Workflow], [Update], [Message] or [Topic].
type SourceTarget interface{ takeFrom(*service.SourceRule) }

func (s Signal[T]) takeFrom(from *service.SourceRule)             { from.Handler = s.declaration }
func (w Workflow[In, Out]) takeFrom(from *service.SourceRule)     { from.Handler = w.declaration }
func (u Update[K, S, In, Out]) takeFrom(from *service.SourceRule) { from.Handler = u.declaration }
func (g Message[K, S, In]) takeFrom(from *service.SourceRule)     { from.Handler = g.declaration }
func (p Topic[T]) takeFrom(from *service.SourceRule)              { from.Topic = p.name }

// SourceRule defines a [Source], as the flags of "holdfast source set" do. See docs/guide/how-to/sources.md.
type SourceRule struct {
	From       string // hook/NAME or BROKER/TOPIC
	To         SourceTarget
	Key        string // names the entity or run: data.FIELD, subject or hex; default the key of the record
	Start      string // of a new source: oldest, the default, or newest
	Tombstones string // delete, skip or deliver; by default they are dead letters

	// OnConflict is [Attach], the default, or [Renew] if To is a workflow.
	// A row of an outbox with the key and the input of a run is a dead letter by default, and is skipped if you set Attach.
	OnConflict ConflictPolicy
}

// Source gives each record of a webhook or a broker to a target, once. A server sets the rule at each start, and keeps
// the source's position, pause and dead letters. The source outlives its declaration, until an operator deletes it.
// So keep its name: another name adds a second source, which starts paused if it has the same From, To and Key.
func Source(name string, rule SourceRule) Part {
	s := &service.SourceRule{Name: name, At: position(), From: rule.From, Key: rule.Key, Start: rule.Start, Tombstones: rule.Tombstones}
	s.OnConflict = string(rule.OnConflict)
	if rule.To != nil {
		rule.To.takeFrom(s)
	}
	return part{s}
}

// Webhook takes signed requests at /v1/hooks/NAME, for each [Source] from hook/NAME. The scheme is standard, github or
// stripe. The secrets are in a file, whose name is secretsAt, or in the environment, as with "env:STRIPE_SECRET". A
// server does not start without them. The flag --hook replaces a webhook with the same name.
func Webhook(name, scheme, secretsAt string) Part {
	return part{&service.Webhook{Name: name, At: position(), Scheme: scheme, Secrets: secretsAt}}
}
