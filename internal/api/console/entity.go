package console

import (
	"net/http"

	"github.com/holdfast-io/holdfast/internal/api/console/show"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

// entity is the data of the screen of one entity, which need not exist.
type entity struct {
	answer.Entity
	answer.EntityDetails
	Reminders []answer.Reminder `json:"reminders"`
	TooLarge  *problem          `json:"-"` // the reason why State is missing
	Foreign   bool              `json:"-"` // it belongs to a program in another process, and takes no action
	Kinds     kinds             `json:"-"`
	Target    string            `json:"-"` // of actions
	Handlers  []handlerForm     `json:"handlers,omitempty"`
}

// Feed returns the name of the feed that has the entity as a key, or "".
func (e *entity) Feed() string { return e.Kinds.feedOf(e.Kind) }

func (v *visit) entity(p *page, path []string) (err error) {
	kind, key := path[0], path[1]
	e, address := &entity{Entity: answer.Entity{Kind: kind, Key: key}, Target: join(kind, key)}, v1("entities", kind, key)
	p.Data, p.Title, p.Live, p.watch = e, kind+"/"+show.ID(key), ui("entities", kind, key), address+"?watch"
	if e.Kinds, err = v.kinds(); err != nil || e.Kinds.IsWorkflow(kind) {
		p.forward = ui("workflows", kind, key)
		return err
	}
	if err = v.api.get(address, e); hasStatus(err, http.StatusRequestEntityTooLarge) {
		e.TooLarge = problemOf(err)
	} else if optional(err) != nil {
		return err
	}
	if err = v.api.get(address+"/_details", e); err != nil {
		return err
	}
	e.Foreign = len(e.Kinds.named(kind).Handlers) == 0 && e.Kinds.named(kind).StoredForm == ""
	if e.Feed() != "" {
		p.Title = e.Feed() + "/" + show.ID(key)
	}
	e.Handlers = v.handlerForms(p, e.Kinds.named(kind), func(read string) string { return address + "/" + join(read) + "?peek=true" }, "read", "update")
	return optional(v.api.get(address+"/reminders", e))
}
