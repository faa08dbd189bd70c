package service

import (
	"slices"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// SourceRule is a declared source. The server checks the words of its rule, so that clients do not link sources.
type SourceRule struct {
	Name, At                     string
	From, Key, Start, Tombstones string
	Handler                      *Handler // nil if the target is Topic
	Topic                        string
	OnConflict                   string
}

// AddTo implements Part.
func (s *SourceRule) AddTo(a *App) { a.sources = appendNew(a.sources, s) }

// To returns the target as operators write it.
func (s *SourceRule) To() string {
	switch h := s.Handler; {
	case h == nil:
		return "topic/" + s.Topic
	case h.Mode == msg.ModeWorkflow:
		return "workflow/" + h.Kind.Name
	case h.Mode == msg.ModeSignal:
		return "signal/" + h.Kind.Name + "/" + h.Name
	case h.Kind.Form == msg.FormMachine:
		return "machine/" + h.Kind.Name + "/" + h.Name
	default:
		return "entity/" + h.Kind.Name + "/" + h.Name
	}
}

// Webhook is a declared webhook. No error may quote Scheme or Secrets, which may be a secret by mistake.
type Webhook struct{ Name, At, Scheme, Secrets string }

// AddTo implements Part.
func (w *Webhook) AddTo(a *App) { a.webhooks = appendNew(a.webhooks, w) }

func (v *validation) checkSources() {
	first := map[string]string{}
	checkName := func(sort, name, at string) {
		if err := msg.ValidName(name); err != nil {
			v.mistake(at, "%s %q: %s", sort, name, messageOf(err))
		} else if other := first[sort+name]; other != "" {
			v.mistake(at, "%s %s is declared twice, also at %s; choose another name", sort, name, other)
		}
		first[sort+name] = at
	}
	for _, w := range v.app.webhooks {
		checkName("webhook", w.Name, w.At)
	}
	for _, s := range v.app.sources {
		checkName("source", s.Name, s.At)
		serves := func(k *boundKind) bool { return s.Handler != nil && k.declaration == s.Handler.Kind }
		if s.Topic == "" && !slices.ContainsFunc(v.app.kinds(), serves) {
			v.mistake(s.At, "source %s: the app does not serve its target; set To, and add its binding to NewApp", s.Name)
		}
	}
}
