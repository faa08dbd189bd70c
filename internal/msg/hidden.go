package msg

import "strings"

// This file describes the hidden kinds, in which the server's own features keep their entities
// (docs/design/code-structure.md#hidden-kinds). The table is static, because data outlives the code that has written it.

// The stored names of feeds.
const (
	FeedKindPrefix    = `\feed-` // and the name of a feed make its kind
	FeedEntriesField  = "l"
	FeedAppendHandler = "append"
)

// Erasability says when an entity of a hidden kind can be erased.
type Erasability uint8

// The values of Erasability.
const (
	ErasableNever  Erasability = iota // it has no data of a customer, or a command of its own
	ErasableEmpty                     // after its application, which may hold a copy, has deleted the state
	ErasableIdle                      // while no caller waits in it; its application notices that a copy is stale
	ErasableAlways                    // like an entity of the program
)

// HiddenKind describes a hidden kind, or a family of them.
type HiddenKind struct {
	Prefix string // the kind; for a family, the part before the name
	Family bool   // each name that the program declares has a kind of its own
	Noun   string // for people: what one entity, or one kind of a family, is

	// Page is the path of the console's page for an entity, or empty. In it {kind} is the shown kind, {name} the name
	// in a family, {key} the key, and {head} its first segment.
	Page string

	Erasable Erasability
	Waiters  []string // ErasableIdle: the stored names of the fields in which callers wait
	Removal  string   // ErasableNever: how an operator removes the data

	Listed bool   // the inventory lists it, because it has values that the program's code reads
	Field  string // if set, it lists only this field and the inputs of Input, because the rest has secrets
	Input  string // a handler

	Advice  string // the message in the log when an entity reports a problem; empty for the general one
	Enabled string // how a server gets the code; empty if every server has it, or the program declares it
}

const (
	entityPage = "entities/{kind}/{key}"

	enabledKAR        = "use holdfast serve, or add server.KAR to Config.Frontends"
	enabledCloudstate = "use holdfast serve, or add server.Cloudstate to Config.Frontends"
	enabledServices   = "start the server with --services"
)

var hiddenKinds = []HiddenKind{
	{
		Prefix: FeedKindPrefix, Family: true, Noun: "feed", Page: "feeds/{name}/{key}",
		Erasable: ErasableAlways, Listed: true, Field: FeedEntriesField, Input: FeedAppendHandler,
		Advice: "an endpoint needs attention: see holdfast feed endpoint list",
	},
	{
		Prefix: `\schedule`, Noun: "schedule", Page: "schedules",
		Removal: "delete it with holdfast schedules delete", Listed: true,
	},
	{
		Prefix: `\kar-topic`, Noun: "topic", Page: "topics/{key}",
		Removal: "erase the events of a subject with holdfast topic erase", Listed: true,
	},
	{
		Prefix: SourceKind, Noun: "source", Page: "sources/{key}",
		Removal: "discard its dead letters with holdfast source discard", Listed: true,
		Advice: "a source needs attention: see holdfast source show",
	},
	{
		Prefix: `\connections`, Noun: "list of sources and sinks", Page: "sources",
		Removal: "delete a name with holdfast source delete or holdfast sink delete",
	},
	{
		Prefix: `\view-sink`, Noun: "sink", Page: "sinks/{head}",
		Removal: "delete it with holdfast sink delete",
	},
	{
		Prefix: QueueKind, Noun: "queue", Page: "queues/{key}",
		Removal: "remove the limits of a key with holdfast queues reset",
	},
	{
		Prefix: `\service-object`, Noun: "service's object", Page: entityPage,
		Erasable: ErasableIdle, Waiters: []string{"queue", "waiters", "entered"}, Enabled: enabledServices,
	},
	{
		Prefix: `\service-registry`, Noun: "service registry",
		Removal: "remove a deployment with holdfast service remove", Enabled: enabledServices,
	},
	{Prefix: `\kar-actor`, Noun: "KAR actor", Erasable: ErasableEmpty, Enabled: enabledKAR},
	{Prefix: `\kar-service`, Noun: "request to a KAR service", Removal: "it ends with its request", Enabled: enabledKAR},
	{Prefix: `\kar-promise`, Noun: "KAR promise", Removal: "it ends when it is awaited or expires", Enabled: enabledKAR},
	{
		Prefix: `\cloudstate-value`, Noun: "Cloudstate value entity", Page: entityPage,
		Erasable: ErasableIdle, Waiters: []string{"q", "p"}, Enabled: enabledCloudstate,
	},
	{
		Prefix: `\cloudstate-eventsourced`, Noun: "Cloudstate event-sourced entity", Page: entityPage,
		Erasable: ErasableIdle, Waiters: []string{"q", "p"}, Enabled: enabledCloudstate,
	},
	{
		Prefix: `\cloudstate-crdt`, Noun: "Cloudstate CRDT", Page: entityPage,
		Removal: "delete it in the user function", Enabled: enabledCloudstate,
	},
	{Prefix: `\cloudstate-action`, Noun: "Cloudstate action", Removal: "it ends with its command", Enabled: enabledCloudstate},
	{Prefix: `\cloudstate-schema`, Noun: "Cloudstate schema", Removal: "it has only the descriptors of an application", Enabled: enabledCloudstate},
}

// HiddenKinds returns the descriptions of all hidden kinds. The caller must not change them.
func HiddenKinds() []HiddenKind { return hiddenKinds }

// HiddenKindOf returns the description of a stored kind. It is nil for a kind of the program, and for one of a later release.
func HiddenKindOf(kind string) *HiddenKind {
	if !strings.HasPrefix(kind, `\`) {
		return nil
	}
	for n := range hiddenKinds {
		if h := &hiddenKinds[n]; kind == h.Prefix || (h.Family && strings.HasPrefix(kind, h.Prefix)) {
			return h
		}
	}
	return nil
}

// ShownKind returns a stored kind as operators write it: without its backslash.
func ShownKind(kind string) string { return strings.TrimPrefix(kind, `\`) }

// Name returns the name of a kind in its family, or "".
func (h *HiddenKind) Name(kind string) string { return strings.TrimPrefix(kind, h.Prefix) }

// PageOf returns the path of the console's page for an entity as segments, which are not escaped. It is nil if there is none.
func (h *HiddenKind) PageOf(of Ref) (parts []string) {
	for part := range strings.SplitSeq(h.Page, "/") {
		switch part {
		case "{kind}":
			part = ShownKind(of.Kind)
		case "{name}":
			part = h.Name(of.Kind)
		case "{key}":
			part = of.Key
		case "{head}":
			part, _, _ = strings.Cut(of.Key, "/")
		}
		if part != "" {
			parts = append(parts, part)
		}
	}
	return parts
}
