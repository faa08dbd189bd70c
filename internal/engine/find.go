package engine

import (
	"encoding/json"
	"slices"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/view"
)

// This file serves the requests for views.

// find replies with a page of a view. The reply waits until all changes in the page are durable, and is read then.
func (q request) find() {
	p := q.p
	query, err := view.DecodeQuery(q.Payload.Body)
	if err != nil {
		q.refuse(msg.Invalid("the query cannot be read: %v", err))
		return
	}
	version, refusal := p.checkQuery(&query)
	if refusal != nil {
		q.reply(p.index, msg.Reply{Err: refusal})
		return
	}
	reader := p.cache.views.Reader(&query, p.cache.Snapshot())
	if reader == nil {
		p.cache.wanted = true
		q.refuse(msg.Errorf(msg.CodeUnavailable, "the rows of a large map are being deleted from view %s: try again", query.View))
		return
	}
	q.reply(p.index, msg.Reply{Read: func() msg.Reply {
		page, err := reader.Read()
		if page.Version = version; err != nil {
			return msg.Reply{Err: msg.Errorf(msg.CodeUnavailable, "the stored state cannot be read: %v", err)}
		}
		return msg.Reply{Found: true, Payload: page.Encode()}
	}})
}

// checkQuery returns the version of the view of a query, or the reason why it cannot be answered.
func (p *Partition) checkQuery(q *view.Query) (version string, _ *msg.Error) {
	for _, x := range p.indexing.all {
		if x.View == q.View {
			version += x.Version + ";"
		}
	}
	if version == "" || p.cache == nil {
		return "", msg.NotFound("there is no view %.100q: holdfast view list shows all", q.View)
	}
	if f, _ := p.cache.views.Feed(q.Feed); q.Feed != "" && (f == nil || f.View != q.View || f.Open != q.Open && (q.Open != 0 || !q.Count)) {
		return "", msg.Errorf(msg.CodeConflict, "the feed %s of view %s has changed", q.Feed, q.View)
	}
	if !q.Stale && slices.ContainsFunc(p.indexing.builds.Values(), func(b view.Build) bool { return b.View == q.View && b.Running }) {
		return "", msg.Errorf(msg.CodeUnavailable, "view %s is being rebuilt: wait, or ask for stale rows; holdfast view show has the progress", q.View)
	}
	return version, nil
}

// controlViews carries out a view.Control.
func (q request) controlViews() {
	p := q.p
	var c view.Control
	var status view.Status
	var refusal *msg.Error
	switch err := json.Unmarshal(q.Payload.Body, &c); {
	case err != nil:
		refusal = msg.Invalid("the request for views cannot be read: %v", err)
	case p.cache == nil && c.Action != view.ActionNone:
		refusal = msg.Errorf(msg.CodeConflict, "views need data that is converted: start the server with --memory")
	case p.cache == nil:
	case c.Feed.Name != "":
		refusal = p.changeFeed(&c)
		if f, _ := p.cache.views.Feed(c.Feed.Name); f != nil {
			status.Feeds = []view.Feed{*f}
		}
	default:
		refusal = p.changeView(&c)
		status = p.ViewStatus()
	}
	if refusal != nil {
		q.reply(p.index, msg.Reply{Err: refusal})
		return
	}
	q.reply(p.index, msg.Reply{Found: true, Payload: msg.Payload{Body: []byte(setting("status", &status).Value)}})
}

// ViewStatus describes the views of the partition. Without rows it has none.
func (p *Partition) ViewStatus() (status view.Status) {
	if p.cache == nil {
		return status
	}
	x := &p.indexing
	for _, index := range x.all {
		status.Indexes = append(status.Indexes, *index)
	}
	x.builds.Scan(func(name string, b view.Build) bool {
		b.Differs = x.differs[name]
		status.Builds = append(status.Builds, b)
		return true
	})
	status.Feeds = p.cache.views.Feeds()
	return status
}

// ReadView returns a page of a view to a test, also if it is not durable, or there is no such view. The query has no feed.
func (p *Partition) ReadView(q *view.Query) (view.Page, error) {
	if p.cache == nil {
		return view.Page{}, nil
	}
	return p.cache.views.Reader(q, p.cache.Snapshot()).Read()
}

// changeView changes a declaration, and begins the builds that follow from it.
func (p *Partition) changeView(c *view.Control) *msg.Error {
	again := ""
	if c.Index != nil {
		c.View = c.Index.View
	}
	name := settingDeclared + c.View
	known, isDeclared := p.indexing.declared.Get(name)
	switch {
	case c.Action == view.ActionNone:
		return nil
	case c.Action == view.ActionRebuild:
		again = c.View
	case c.Action == view.ActionDelete && isDeclared:
		p.commitViews([]msg.Header{{Name: name}})
	case p.isViewOfCode(c.View):
		return msg.Errorf(msg.CodeConflict, "view %s is a part of the program: change it there", c.View)
	case c.Action == view.ActionDelete:
	case c.Action != view.ActionDeclare || c.Index == nil || c.Index.Version == "" || c.Index.Declaration == nil:
		return msg.Invalid("the action %q is unknown or lacks its declaration", c.Action)
	case p.kinds[c.Index.Kind] == nil || p.config.Index == nil:
		return msg.NotFound("the program does not serve kind %s", c.Index.Kind)
	case setting(name, c.Index) != setting(name, &known):
		p.commitViews([]msg.Header{setting(name, c.Index)})
	}
	p.commitViews(p.neededBuilds(again))
	p.indexing.samples = slices.DeleteFunc(p.indexing.samples, func(b view.Build) bool { return b.View == c.View })
	p.armSlice(0)
	return nil
}

// changeFeed opens, advances or closes a feed.
func (p *Partition) changeFeed(c *view.Control) *msg.Error {
	known, changed := p.cache.views.Feed(c.Feed.Name)
	next, isSame := &view.Feed{Name: c.Feed.Name, View: c.Feed.View, ID: c.Feed.ID, Open: p.index + 1}, known != nil && known.ID == c.Feed.ID
	switch {
	case c.Action == view.ActionOpen && !(isSame && known.View == c.Feed.View):
		if _, err := p.checkQuery(&view.Query{View: c.Feed.View, Stale: true}); err != nil {
			return err
		}
	case c.Action == view.ActionAdvance && isSame && known.Open == c.Feed.Open && changed:
		next.View, next.Sealed = known.View, known.Open
	case c.Action == view.ActionClose && known != nil && (isSame || c.Feed.ID == ""):
		next = nil
	default:
		return nil
	}
	p.commitViews([]msg.Header{setting(settingFeed+c.Feed.Name, next)})
	return nil
}
