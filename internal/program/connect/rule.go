package connect

import (
	"cmp"
	"errors"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/holdfast-io/holdfast/internal/base/spelling"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/service/invoke"
)

// SourceRule is the definition of a source. Its JSON is stored.
type SourceRule struct {
	From       string `json:"from"`                 // BROKER/TOPIC, hook/NAME or events/APP/PERSISTENCE-ID
	To         string `json:"to"`                   // topic/NAME, entity/KIND/UPDATE, machine/KIND/MESSAGE, workflow/NAME, signal/WORKFLOW/SIGNAL or an invoke.Address
	Key        string `json:"key,omitempty"`        // hex, subject or data.FIELD; empty: the key of the record
	Start      string `json:"start,omitempty"`      // oldest or newest, for a new source; empty: oldest
	Tombstones string `json:"tombstones,omitempty"` // delete, skip or deliver; empty: they are dead letters
	Raw        bool   `json:"raw,omitempty"`        // a topic gets only the value, as from KAR
	Whole      bool   `json:"whole,omitempty"`      // a topic keeps the key and the other headers for its sinks
	Type       string `json:"type,omitempty"`       // of the events of a log, with commas between several; empty: all
	LimitKey   string `json:"limit_key,omitempty"`  // key, header.NAME or data.FIELD: the tenant of an invocation; empty: none

	OnConflict string `json:"on_conflict,omitempty"` // attach or renew, for a workflow; empty: attach, but a repeated row of an outbox is a dead letter
}

// The words of rules and seeks.
const (
	Oldest  = "oldest"
	Newest  = "newest"
	Nearest = "nearest" // the stored offset, or the closest one that the broker has

	fromHook   = "hook"
	toTopic    = "topic"
	toEntity   = "entity"
	toMachine  = "machine"
	toWorkflow = "workflow"
	toSignal   = "signal"
	toService  = "service"

	keyHex     = "hex"
	keySubject = "subject"
	keyData    = "data."

	tombstonesDelete  = "delete"
	tombstonesSkip    = "skip"
	tombstonesDeliver = "deliver"

	conflictAttach = "attach"
	conflictRenew  = "renew"
)

// Reserved returns the words that cannot name a broker.
func Reserved() []string {
	return []string{fromHook, toTopic, toEntity, toMachine, toWorkflow, "events", "view"}
}

// target is the receiver of a source's records.
type target struct {
	sort    string // toTopic, toEntity, toWorkflow, toSignal or toService
	name    string // of the topic or the kind
	handler string

	// Of toService, while a record is sent.
	callee *invoke.Callee
	unique string // no other send has it
}

func (r *SourceRule) target() (t target) {
	t.sort, t.name, _ = strings.Cut(r.To, "/")
	switch t.sort {
	case toEntity, toMachine:
		t.sort = toEntity
		t.name, t.handler, _ = strings.Cut(t.name, "/")
	case toSignal:
		t.name, t.handler, _ = strings.Cut(t.name, "/")
	case toWorkflow:
		t.handler = msg.HandlerRun
	}
	return t
}

func (r *SourceRule) address() address { return address{To: r.To, Key: r.Key} }

func (r *SourceRule) isHook() bool { return strings.HasPrefix(r.From, fromHook+"/") }

// IsOfBroker reports whether the records come from a broker.
func (r *SourceRule) IsOfBroker() bool { return !r.isHook() && !r.IsLog() }

// topicName matches the names of Kafka's topics, and of the streams and subjects of NATS without wildcards.
var topicName = regexp.MustCompile(`^[^\x00-\x20\x7f*>/]{1,249}$`)

// checkPlace returns an error unless a place is a topic of a broker that this server has.
func (c *Config) checkPlace(field, place string) *msg.Error {
	name, topic, found := strings.Cut(place, "/")
	switch {
	case !found || !topicName.MatchString(topic):
		return msg.Invalid("%s is %.100q: want BROKER/TOPIC, such as main/sales", field, place)
	case c.Databases[name] != nil && field == "from" && c.Brokers[name] == nil:
		return msg.Invalid("from is %.100q, but this program reads no outbox: pass outbox.Brokers() to server.Main", place)
	case c.Databases[name] != nil && field != "from":
		return msg.Invalid("%s is %.100q: a database takes only sinks from view/NAME", field, place)
	case c.Brokers[name] == nil:
		return msg.Invalid("the server has no broker %.64q: start it with --broker %.64s=URL%s", name, name, others(name, slices.Sorted(maps.Keys(c.Brokers))))
	}
	return nil
}

func others(unknown string, names []string) string {
	if len(names) == 0 {
		return ""
	}
	return ", or use " + strings.Join(names, ", ") + spelling.Suggest(unknown, names)
}

func (c *Config) checkHook(name string) *msg.Error {
	if !slices.Contains(c.Hooks, name) {
		return msg.Invalid("the server has no webhook %.64q: start it with --hook%s", name, others(name, c.Hooks))
	}
	return nil
}

// CheckSource returns an error unless this server can run a source. It asks no broker.
func (c *Config) CheckSource(name string, r *SourceRule) *msg.Error {
	if err := msg.ValidName(name); err != nil {
		return msg.Invalid("invalid name of a source: %s", reason(err))
	}
	from := c.checkPlace("from", r.From)
	if hook, ok := strings.CutPrefix(r.From, fromHook+"/"); ok {
		from = c.checkHook(hook)
	} else if r.IsLog() {
		from = c.checkLog(r)
	}
	if from == nil && invoke.IsAddress(r.To) && c.App.Services == nil {
		return msg.Invalid("%s", invoke.ErrNoServices.Message)
	}
	return cmp.Or(from, c.CheckRule(r))
}

// CheckRule is the part of CheckSource that depends only on the code.
func (c *Config) CheckRule(r *SourceRule) *msg.Error {
	return cmp.Or(c.checkTarget(r), r.checkOptions(), r.checkLimitKey())
}

func (c *Config) checkTarget(r *SourceRule) *msg.Error {
	to := r.target()
	if to.sort == toTopic && msg.ValidKey(to.name) == nil {
		return nil
	}
	if to.sort == toService {
		_, err := invoke.ParseAddress(r.To)
		return err
	}

	mode := map[string]msg.Mode{toEntity: msg.ModeUpdate, toWorkflow: msg.ModeWorkflow, toSignal: msg.ModeSignal}[to.sort]
	if mode == 0 || to.handler == "" {
		return msg.Invalid("to is %.100q: want topic/NAME, entity/KIND/UPDATE, machine/KIND/MESSAGE, workflow/NAME, signal/WORKFLOW/SIGNAL or service/SERVICE/HANDLER%s", r.To, c.suggestTarget(r.To))
	}

	fits := func(h msg.Handler) bool {
		return h.Mode == mode && !h.Replies && (h.Name == to.handler || slices.Contains(h.Aliases, to.handler))
	}
	for n := range c.App.Kinds {
		if k := &c.App.Kinds[n]; k.Name == to.name && !k.IsClosed() && slices.ContainsFunc(k.Handlers, fits) {
			return nil
		}
	}
	return msg.Invalid("the code has no %.100q: holdfast kinds lists its updates, messages, workflows and signals%s", r.To, c.suggestTarget(r.To))
}

// suggestTarget is spelling.Suggest for the target of a source.
func (c *Config) suggestTarget(to string) string {
	var known []string
	sort, rest, _ := strings.Cut(to, "/")
	if rest != "" && spelling.Nearest(sort, []string{toTopic}) != "" {
		known = append(known, toTopic+"/"+rest)
	}

	for _, k := range c.App.Kinds {
		for _, h := range k.Handlers {
			switch {
			case k.IsClosed(), h.Replies:
			case h.Mode == msg.ModeWorkflow:
				known = append(known, toWorkflow+"/"+k.Name)
			case h.Mode == msg.ModeSignal:
				known = append(known, toSignal+"/"+k.Name+"/"+h.Name)
			case h.Mode == msg.ModeUpdate && k.Form == msg.FormMachine:
				known = append(known, toMachine+"/"+k.Name+"/"+h.Name)
			case h.Mode == msg.ModeUpdate:
				known = append(known, toEntity+"/"+k.Name+"/"+h.Name)
			}
		}
	}
	return spelling.Suggest(to, known)
}

func (r *SourceRule) checkOptions() *msg.Error {
	path, isPath := strings.CutPrefix(r.Key, keyData)
	switch sort := r.target().sort; {
	case isPath && slices.Contains(strings.Split(path, "."), ""), !isPath && !slices.Contains([]string{"", keyHex, keySubject}, r.Key), len(r.Key) > msg.KeyBytesMax:
		return msg.Invalid("key is %.100q: want hex, subject or data.FIELD, or none for the key of the record", r.Key)
	case !slices.Contains([]string{"", Oldest, Newest}, r.Start):
		return msg.Invalid("start is %.100q: want oldest or newest", r.Start)
	case !slices.Contains([]string{"", tombstonesDelete, tombstonesSkip, tombstonesDeliver}, r.Tombstones):
		return msg.Invalid("tombstones is %.100q: want delete, skip or deliver, or none for dead letters", r.Tombstones)
	case r.Tombstones == tombstonesDelete && (sort != toEntity || isPath):
		return msg.Invalid("tombstones can only delete entities whose key is not in the data: use skip or deliver")
	case !slices.Contains([]string{"", conflictAttach, conflictRenew}, r.OnConflict):
		return msg.Invalid("on_conflict is %.100q: want attach or renew", r.OnConflict)
	case r.OnConflict == conflictRenew && sort != toWorkflow:
		return msg.Invalid("only the start of a workflow can renew a run: leave on_conflict out")
	case r.Raw && (sort != toTopic || r.Key != ""):
		return msg.Invalid("raw records go only to a topic, and have no key: leave raw out")
	case r.Whole && (sort != toTopic || r.Raw || r.isHook() || r.IsLog()):
		return msg.Invalid("whole records go only from a broker to a topic, and are not raw: leave whole out")
	case r.Type != "" && !r.IsLog():
		return msg.Invalid("only the events of a log are chosen by type: leave type out")
	case r.isHook() && (sort == toEntity || sort == toSignal) && (r.Key == "" || r.Key == keyHex):
		return msg.Invalid("a webhook has no key for an entity or a signal: set key to data.FIELD or subject")
	}
	return nil
}

// reason returns the text of an error without its code.
func reason(err error) string {
	if known, ok := errors.AsType[*msg.Error](err); ok {
		return known.Message
	}
	return err.Error()
}
