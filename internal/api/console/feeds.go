package console

import (
	"cmp"
	"encoding/json"
	"net/http"
	"net/url"
	"strings"

	"github.com/holdfast-io/holdfast/internal/api/console/show"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/program/feed"
)

// feeds shows a page of the keys of a feed, by default the first. It is not live, because a filter may read many keys.
func (v *visit) feeds(p *page, path []string) error {
	shown := new(struct {
		Feeds []string         `json:"feeds"`
		Name  string           `json:"name"`
		Keys  []answer.FeedKey `json:"keys"`
		Next  string           `json:"next"`
	})
	p.Data = shown
	if err := v.api.get(v1("feeds"), shown); err != nil || len(path)+len(shown.Feeds) == 0 {
		return err
	}
	shown.Name = append(path, shown.Feeds...)[0]
	if p.Query.Get("key") != "" {
		p.forward = ui("feeds", shown.Name, p.Query.Get("key"))
		return nil
	}
	return v.api.get(set(pass(v1("feeds", shown.Name), p.Query, "state", "after"), "limit", rowsPerPage), shown)
}

// feed shows the endpoints of a key, and a page of its entries, the newest first.
func (v *visit) feed(p *page, path []string) error {
	shown := &struct {
		answer.FeedKey
		Name string    `json:"name"`
		Page feed.Page `json:"page"`
	}{Name: path[0]}
	p.Data, p.Title, p.Live = shown, path[1], p.Address
	if err := v.api.get(v1("feeds", path[0], path[1], "endpoints"), &shown.FeedKey); err != nil {
		return err
	}
	return v.api.get(set(v1("feeds", path[0], path[1]), "before", cmp.Or(p.Query.Get("after"), feed.End), "limit", rowsPerPage), &shown.Page)
}

// feedOf returns the feed whose keys have a kind, or "". A program may have a kind with such a name, too.
func (k kinds) feedOf(name string) string {
	feedName, ok := strings.CutPrefix(name, msg.ShownKind(feed.KindPrefix))
	if kind := k.named(name); !ok || len(kind.Handlers) > 0 || kind.StoredForm != "" {
		return ""
	}
	return feedName
}

// onEndpoint returns the action with a verb of the HTTP interface. The empty one removes the endpoint.
func onEndpoint(verb string, p plan) func(*visit, url.Values) (*plan, error) {
	return func(_ *visit, form url.Values) (_ *plan, err error) {
		key, name := form.Get("key"), form.Get("endpoint")
		c := call{method: http.MethodDelete, address: v1("feeds", form.Get("feed"), key, "endpoints", name)}
		if verb != "" {
			c = post(c.address+"/"+verb, nil)
		}
		subject := "endpoint " + show.ID(name) + " of " + show.ID(key)
		if after := strings.TrimSpace(form.Get("after")); verb == "replay" && after != "" {
			subject += " after " + show.ID(after)
			c.body, err = json.Marshal(map[string]string{"after": after})
		}
		return p.about(subject, c), err
	}
}
