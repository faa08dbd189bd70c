package engine

import (
	"encoding/json"

	"github.com/holdfast-io/holdfast/internal/engine/views"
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

	version, refusal := p.indexes.CheckQuery(&query)
	if refusal != nil {
		q.reply(p.index, msg.Reply{Err: refusal})
		return
	}

	reader := p.indexes.Rows().Reader(&query, p.cache.Snapshot())
	if reader == nil {
		p.cache.wantBatch()
		q.refuse(msg.Errorf(msg.CodeUnavailable, "the rows of a large map are being deleted from view %s: try again", query.View))
		return
	}

	q.reply(p.index, msg.Reply{Read: func() msg.Reply {
		page, err := reader.Read()
		page.Version = version
		if err != nil {
			return msg.Reply{Err: msg.Errorf(msg.CodeUnavailable, "the stored state cannot be read: %v", err)}
		}
		return msg.Reply{Found: true, Payload: page.Encode()}
	}})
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
		refusal = msg.Errorf(msg.CodeConflict, "views need data that is converted: start a server on it")
	case p.cache == nil:
	case c.Feed.Name != "":
		var settings []msg.Header
		settings, refusal = p.indexes.ChangeFeed(&c, p.index+1)
		p.builder.commitViews(settings)
		if f, _ := p.indexes.Rows().Feed(c.Feed.Name); f != nil {
			status.Feeds = []view.Feed{*f}
		}
	default:
		refusal = p.builder.changeView(&c)
		status = p.ViewStatus()
	}

	if refusal != nil {
		q.reply(p.index, msg.Reply{Err: refusal})
		return
	}
	q.reply(p.index, msg.Reply{Found: true, Payload: msg.Payload{Body: views.EncodeStatus(&status)}})
}

// ViewStatus describes the views of the partition. Without rows it has none.
func (p *Partition) ViewStatus() view.Status { return p.indexes.Status() }

// ReadView returns a page of a view to a test, also if it is not durable, or there is no such view. The query has no feed.
func (p *Partition) ReadView(q *view.Query) (view.Page, error) {
	if p.cache == nil {
		return view.Page{}, nil
	}
	return p.indexes.Rows().Reader(q, p.cache.Snapshot()).Read()
}
