//go:build integration

package scenarios

import (
	"net/http"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
)

// Goal: a restart of a server changes neither the order of messages nor the lifetime of an entity.

// gateApp is a machine that defers notes until it is opened.
func gateApp() *holdfast.App {
	m := holdfast.NewMachine[trace]("gate")
	closed, opened := m.State("closed"), m.State("open")
	write, remind := holdfast.NewMessage[string](m, "note"), holdfast.NewMessage[string](m, "remind")
	return holdfast.NewApp("gates", m.Handle(
		closed.When(write.Defer(),
			remind.Do(func(m *traceContext, text string) error {
				write.Remind(m, text, holdfast.After(100*time.Millisecond), text)
				return nil
			}),
			holdfast.NewMessage[string](m, "overdue").Do(func(m *traceContext, text string) error {
				write.Remind(m, text, holdfast.At(m.Now().Add(-time.Hour)), text)
				return nil
			}),
			holdfast.NewMessage[holdfast.Void](m, "open").Do(func(m *traceContext, _ holdfast.Void) error {
				m.Goto(opened)
				return nil
			})),
		opened.When(write.Do(func(m *traceContext, text string) error { return note(text)(m) }))))
}

func TestARestartKeepsTheOrderOfDeferredMessages(t *testing.T) {
	for _, restart := range []string{"none", "stop", "crash"} {
		t.Run(restart, func(t *testing.T) {
			deployed(t, func(d *deployment) {
				d.deploy(gateApp())
				for _, request := range []string{`remind/send "1"`, `note/send "2"`, `note/send?delay=100ms "3"`, `note/send "4"`,
					`note/send?at=1999-01-01T00:00:00Z "5"`, `note/send?at=1998-01-01T00:00:00Z "6"`, `remind/send "7"`} {
					d.does("POST entities/gate/k/" + request)
					d.pass(3 * time.Second)
				}
				d.does(`POST entities/gate/k/note/send "a"`, `POST entities/gate/k/overdue/send "b"`, `POST entities/gate/k/note/send "c"`) // at one instant
				if restart == "crash" {
					d.crash()
				}
				if restart != "none" {
					d.deploy(gateApp())
				}
				d.does(`POST entities/gate/k/note/send "8"`, "POST entities/gate/k/open/send")
				d.pass(time.Second)
				d.wantShown("gate/k", `{"stack":["open"],"data":{"Log":["1","2","3","4","5","6","7","a","b","c","8"]}}`)
			})
		})
	}
}

func TestIdleTTLCountsTurnsThatChangeNothingAfterACrash(t *testing.T) {
	const ttl = 8 * time.Second
	for _, use := range []string{touchShelf, showShelf, showShelf + "?peek=true"} {
		deployed(t, func(d *deployment) {
			app := shelfApp(holdfast.EntityOptions[withCents]{IdleTTL: ttl})
			d.deploy(app)
			d.does(patchShelf + `{"Cents":5}`)
			for range 50 {
				d.pass(400 * time.Millisecond)
				d.does(use)
			}
			used := time.Now()
			d.crash()
			d.deploy(app)
			d.pass(time.Until(used.Add(ttl)) - time.Millisecond)
			d.wantShown("shelf/k", `{"Cents":5}`)
			d.pass(ttl/8 + time.Millisecond)
			d.want("GET entities/shelf/k", http.StatusNotFound)
		})
	}
}
