package console

import (
	"encoding/json"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"github.com/holdfast-io/holdfast/internal/api/console/show"
	"github.com/holdfast-io/holdfast/internal/program/connect"
)

// sources shows the sources and the sinks.
func (v *visit) sources(p *page, _ []string) error {
	list := new(connect.List)
	p.Data, p.Live = list, p.Address
	if err := v.api.ifAvailable(v.api.get(v1("sources"), list)); err != nil {
		return err
	}
	return v.api.ifAvailable(v.api.get(v1("sinks"), list))
}

// source is the data of the screen of one source.
type source struct {
	connect.Source
	Page connect.Letters `json:"page"`
	Next string          `json:"-"` // the cursor of the next page
}

// IsHook reports whether the source takes a webhook, and so has no position.
func (s *source) IsHook() bool { return strings.HasPrefix(s.From, "hook/") }

func (v *visit) source(p *page, path []string) error {
	s := new(source)
	p.Data, p.Title, p.Live = s, path[0], p.Address
	if err := v.api.get(v1("sources", path[0]), &s.Source); err != nil || s.DeadLetters == 0 {
		return err
	}
	err := v.api.get(pass(v1("sources", path[0], "letters"), p.Query, "after"), &s.Page)
	if letters := s.Page.Letters; s.Page.More {
		s.Next = strconv.FormatUint(letters[len(letters)-1].ID, 10)
	}
	return err
}

func (v *visit) sink(p *page, path []string) error {
	s := new(connect.Sink)
	p.Data = s
	p.Title = path[0]
	p.Live = p.Address
	p.Section = ui("sources")
	return v.api.get(v1("sinks", path[0]), s)
}

// connectionOf returns the source or the sink of a form in words, and its address.
func connectionOf(form url.Values) (subject, address string) {
	word := "source"
	if form.Has("sink") {
		word = "sink"
	}
	return word + " " + form.Get(word), v1(word+"s", form.Get(word))
}

func onConnection(verb string, texts plan) planner {
	return func(_ *visit, form url.Values) (*plan, error) {
		subject, address := connectionOf(form)
		return texts.about(subject, post(address+"/"+verb, nil)), nil
	}
}

func seek(_ *visit, form url.Values) (*plan, error) {
	subject, address := connectionOf(form)
	to := connect.Seek{To: strings.TrimSpace(form.Get("to"))} // the server judges it
	if text := strings.TrimSpace(form.Get("partition")); text != "" {
		n, err := strconv.ParseUint(text, 10, 32)
		if err != nil {
			return nil, refuse(http.StatusBadRequest, "partition is %.40q: want a whole number, or nothing for all", text)
		}
		to.Partition, subject = new(uint32(n)), "partition "+text+" of "+subject
	}
	body, err := json.Marshal(to)
	p := plan{Command: "Move %s", done: "Moved %s", Harmful: true,
		Effect: "Anything before the new position that has not passed yet is skipped. Anything after it passes again."}
	return p.about(subject+" to "+show.ID(to.To), post(address+"/seek", body)), err
}

// onLetters returns an action on the dead letter of a source in the parameter "letter", or with "all" on all.
func onLetters(verb string, texts plan) planner {
	return func(_ *visit, form url.Values) (*plan, error) {
		name, id := form.Get("source"), form.Get("letter")
		if form.Has("all") {
			s, err := shownIn(form)
			if err != nil {
				return nil, err
			}
			return texts.about(show.Count(s.Count, "dead letter", "dead letters")+" of source "+name, post(v1("sources", name, verb), nil)), nil
		}
		c := post(v1("sources", name, "letters", id, verb), nil)
		if verb == "discard" {
			c = call{method: http.MethodDelete, address: v1("sources", name, "letters", id)}
		}
		return texts.about("dead letter "+id+" of source "+name, c), nil
	}
}

// known returns a number that only a broker knows.
func known(n *uint64) string {
	if n == nil {
		return "unknown"
	}
	return show.Number(*n)
}
