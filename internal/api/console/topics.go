package console

import (
	"cmp"
	"encoding/json"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"github.com/holdfast-io/holdfast/internal/api/console/show"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

func (v *visit) topics(p *page, _ []string) error {
	list := new(answer.TopicPage)
	p.Data, p.Live = list, p.Address
	return v.api.get(set(pass(v1("topics"), p.Query, "after"), "limit", rowsPerPage), list)
}

// shownTopic is the data of the screen of one topic.
type shownTopic struct {
	answer.Topic
	Name string           `json:"name"`
	Page answer.EventPage `json:"page"`
}

// Older returns the cursor of the next page of events, or "".
func (t *shownTopic) Older() string {
	if !t.Page.More {
		return ""
	}
	return strconv.FormatUint(t.Page.Next, 10)
}

// SinkOf returns the name of the sink that a subscription is, or "".
func (*shownTopic) SinkOf(s answer.Subscription) string {
	if name, ok := strings.CutPrefix(s.Name, "sink="); ok {
		return name
	}
	return ""
}

// topic shows a topic and a page of its events, the newest first. It is not live, because a search may read all of them.
func (v *visit) topic(p *page, path []string) error {
	shown := &shownTopic{Name: path[0]}
	p.Data, p.Title = shown, shown.Name
	if err := v.api.get(v1("topics", shown.Name), &shown.Topic); err != nil {
		return err
	}

	before := shown.Next
	if text := p.Query.Get("from"); text != "" {
		from, err := strconv.ParseUint(text, 10, 63)
		if err != nil {
			return refuse(http.StatusBadRequest, "from is %.40q: want the number of an event", text)
		}
		before = from + 1
	}
	events := set(v1("topics", shown.Name, "events"), "before", cmp.Or(p.Query.Get("after"), strconv.FormatUint(before, 10)), "limit", rowsPerPage)
	return v.api.get(pass(events, p.Query, "subject"), &shown.Page)
}

func eraseEvents(_ *visit, form url.Values) (*plan, error) {
	name, subject := form.Get("topic"), form.Get("subject")
	p := plan{Command: "Erase %s", done: "Erased %s", Harmful: true, Type: "erase", result: true,
		Effect: "All that it has when you confirm are removed for good, with their dead letters. Subscriptions that are behind pass over them. Receivers keep the events that they have."}
	return p.about("the events of "+show.ID(subject)+" in topic "+show.ID(name),
		call{method: http.MethodDelete, address: set(v1("topics", name, "events"), "subject", subject)}), nil
}

func setAge(_ *visit, form url.Values) (*plan, error) {
	name, age := form.Get("topic"), strings.TrimSpace(form.Get("age"))
	body, err := json.Marshal(answer.TopicSettings{MaxAge: age}) // the server judges it
	p := plan{Command: "Set %s", done: "Set %s", Harmful: true, Effect: "Older events are erased as soon as no subscription needs them. The age 0 means no limit."}
	return p.about("the maximum age in topic "+show.ID(name)+" to "+show.ID(age), call{method: http.MethodPut, address: v1("topics", name, "settings"), body: body}), err
}

func skipEvent(_ *visit, form url.Values) (*plan, error) {
	name := form.Get("subscription")
	p := plan{Command: "Skip %s", done: "Skipped %s", Harmful: true, Effect: "It becomes a dead letter, and the subscription continues behind it."}
	return p.about("the failing event of subscription "+show.ID(name), post(v1("topics", form.Get("topic"), "subscriptions", name, "skip"), nil)), nil
}
