//go:build integration

package scenarios

import (
	"context"
	"log/slog"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/host/memory"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

// BenchmarkTurn asks: how long does a turn of a small struct take, with decoding and
// encoding? The aim is 1.5 µs.
func BenchmarkTurn(b *testing.B) {
	program := bankApp().Program()
	t := turnOf("withdraw", `1`, `{"Owner":"alice","Balance":1000000}`)
	b.ReportAllocs()
	for b.Loop() {
		if o := program.Turn(context.Background(), t); o.Err != nil || o.Fault != "" {
			b.Fatal(o.Err, o.Fault)
		}
	}
}

// BenchmarkTurnRead asks the same for a read.
func BenchmarkTurnRead(b *testing.B) {
	program := bankApp().Program()
	t := turnOf("balance", ``, `{"Owner":"alice","Balance":1000000}`)
	t.Mode = msg.ModeRead
	b.ReportAllocs()
	for b.Loop() {
		if o := program.Turn(context.Background(), t); o.Err != nil || o.Fault != "" {
			b.Fatal(o.Err, o.Fault)
		}
	}
}

// BenchmarkTurnWithSend asks: how long does a send take?
func BenchmarkTurnWithSend(b *testing.B) {
	program := bankApp().Program()
	t := turnOf("transfer", `{"To":"bob","Amount":1}`, `{"Owner":"alice","Balance":1000000}`)
	b.ReportAllocs()
	for b.Loop() {
		if o := program.Turn(context.Background(), t); o.Err != nil || len(o.Sends) != 1 {
			b.Fatal(o.Err)
		}
	}
}

// BenchmarkTurnIntercepted asks: how long does an interceptor take?
func BenchmarkTurnIntercepted(b *testing.B) {
	app := holdfast.NewApp("bank", bankApp(), holdfast.Intercept(
		func(ctx context.Context, _ holdfast.InvocationInfo, next func(context.Context) error) error {
			return next(ctx)
		}))
	program := app.Program()
	t := turnOf("withdraw", `1`, `{"Owner":"alice","Balance":1000000}`)
	b.ReportAllocs()
	for b.Loop() {
		if o := program.Turn(context.Background(), t); o.Err != nil {
			b.Fatal(o.Err)
		}
	}
}

type article struct {
	Title string
	Text  string
	Likes int
}

type page struct{ Title string }

var (
	pages    = holdfast.NewEntity[page]("page")
	addText  = holdfast.NewUpdate[string, int](pages, "text")
	addWhole = holdfast.NewUpdate[article, int](pages, "article")
)

func pageApp() *holdfast.App {
	return holdfast.NewApp("pages",
		addText.Handle(func(_ *holdfast.UpdateContext[page], text string) (int, error) { return len(text), nil }),
		addWhole.Handle(func(_ *holdfast.UpdateContext[page], a article) (int, error) { return len(a.Text), nil }))
}

// texts have about 10 kB.
var texts = []struct{ name, text string }{
	{"ascii", strings.Repeat("The quick brown fox jumps over the lazy dog. ", 222)},
	{"lines", strings.Repeat("The quick \"brown\" fox jumps\nover the lazy dog. ", 212)},
	{"umlauts", strings.Repeat("Zwölf Boxkämpfer jagen Viktor quer über den Deich. ", 185)},
}

// BenchmarkLongText asks: how much CPU does an update with a long text take, from the typed
// client to the log in memory and back?
func BenchmarkLongText(b *testing.B) {
	h, err := memory.New(memory.Config{Identity: host.Identity{Partitions: 4}}).Open()
	if err != nil {
		b.Fatal(err)
	}
	s, err := server.New(server.Config{App: pageApp(), Host: h, Listen: "127.0.0.1:0", Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		b.Fatal(err)
	}
	stop := livetest.Serve(b, s)
	defer func() {
		if err := stop(); err != nil {
			b.Error(err)
		}
	}()
	c := s.Client().With(b.Context())
	for _, t := range texts {
		b.Run("string/"+t.name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				if n, err := addText.Call(c, "a", t.text); err != nil || n != len(t.text) {
					b.Fatal(n, err)
				}
			}
		})
		b.Run("struct/"+t.name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				if n, err := addWhole.Call(c, "a", article{"Pangrams", t.text, 1}); err != nil || n != len(t.text) {
					b.Fatal(n, err)
				}
			}
		})
	}
}
