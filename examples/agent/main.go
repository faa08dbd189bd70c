// Command agent is a chat page with a support agent that survives crashes and deployments. See README.md
// beside this file. The model is a fake, unless --model-url names a real one.
//
//	go run ./examples/agent
//
// Then open http://localhost:8080.
//
// Invariants:
//
//  1. A refund needs an approval that names its order, and all its attempts have one idempotency key.
//  2. The memory has each question, recorded reply and result of a tool once.
//  3. After each answer, the page shows exactly the memory.
//  4. A stop ends only the answer to the question that it names.
package main

import (
	"context"
	_ "embed"
	"fmt"
	"log/slog"
	"net/http"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/server"
)

// You can change the prompt while conversations are open.
const systemPrompt = "You are the support agent of a shop. Look up an order before you refund it, and refund only lost orders."

func (a agent) app(conversation holdfast.Part) *holdfast.App {
	return holdfast.NewApp("agent",
		conversation,
		chats.Handle(a.chat).Edition(2).Earlier(1, chatV1),
		think.Handle(a.think, holdfast.Timeout(5*time.Minute), holdfast.Retry{First: time.Second, Attempts: 5}, holdfast.Concurrency(8)),
		thinkV1.Handle(a.thinkV1, holdfast.Timeout(2*time.Minute), holdfast.Concurrency(8)),
		useTool.Handle(a.useTool),
		tokens.Options(holdfast.FeedOptions{For: time.Hour}),
		memories.Options(holdfast.EntityOptions[Memory]{Version: 1, Migrate: migrateMemory}),
		remember.Handle(rememberMessages),
		read.Handle(readMessages),
		recall.Handle(holdfast.NoInput(recallMessages)),
	)
}

//go:embed page.html
var page string

// routes has no login: each visitor may read and join every conversation, and give every approval.
func routes(_ *holdfast.Client, api http.Handler) http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /{$}", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, page) })
	mux.Handle("POST /v1/workflows/conversation/{user}/requests/say", api)
	mux.Handle("POST /v1/workflows/conversation/{user}/signals/stop", api)
	mux.Handle("GET /v1/workflows/conversation/{user}/progress", api)
	mux.Handle("POST /v1/entities/memory/{user}/read", api)
	mux.Handle("GET /v1/feeds/tokens/{key}", api)
	mux.Handle("POST /v1/promises/{id}/resolve", api)
	return mux
}

// logRefund stands for the call of a payment provider.
func logRefund(_ context.Context, idempotencyKey, order string) error {
	slog.Info("refunded", "order", order, "key", idempotencyKey)
	return nil
}

func main() {
	chosen, flags := modelOfFlags()
	a := agent{prompt: systemPrompt, model: chosen, refund: logRefund}
	server.Main(a.app(conversations.Handle(a.converse)), server.Site("127.0.0.1:8080", routes), flags)
}
