// Command chat is a page with rooms. See README.md beside this file.
//
//	go run ./examples/chat serve
//
// Then open http://localhost:8080 in two tabs.
//
// Invariants:
//
//  1. A room numbers its messages without gaps. The number and the entry of the feed commit together.
//  2. Each tab shows each kept message of its room once and in order, also after an outage.
package main

import (
	_ "embed"
	"fmt"
	"net/http"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/server"
)

// Room is the state of a room.
type Room struct{ Messages int }

// Draft is the input of say.
type Draft struct {
	From string `json:"from"`
	Text string `json:"text"`
}

// Message is a draft that a room has accepted.
type Message struct {
	Draft
	Number int `json:"number"`
}

const draftBytesMax = 4000 // about a page of text

// The contract of the service. The name of a room is the key of its entity, and of the feed.
var (
	Say      = holdfast.NewUpdate[Draft, holdfast.Void](holdfast.NewEntity[Room]("room"), "say")
	Messages = holdfast.NewFeed[Message]("messages")
)

func say(ctx *holdfast.UpdateContext[Room], d Draft) error {
	if d.From == "" || d.Text == "" || len(d.From)+len(d.Text) > draftBytesMax {
		return holdfast.ErrInvalidArgument.Withf("want a name and a text, of at most %d bytes", draftBytesMax)
	}
	ctx.State.Messages++
	Messages.Append(ctx, ctx.Key(), Message{d, ctx.State.Messages})
	return nil
}

//go:embed page.html
var page string

// routes opens all rooms to all visitors.
func routes(_ *holdfast.Client, api http.Handler) http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /{$}", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, page) })
	mux.Handle("POST /v1/entities/room/{room}/say", api)
	mux.Handle("GET /v1/feeds/messages/{room}", api)
	return mux
}

func main() {
	app := holdfast.NewApp("chat", Say.Handle(holdfast.NoResult(say)), Messages.Options(holdfast.FeedOptions{}))
	server.Main(app, server.Site("127.0.0.1:8080", routes))
}
