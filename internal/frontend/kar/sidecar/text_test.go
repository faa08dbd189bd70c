package sidecar_test

import (
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/base/excerpt"
	"github.com/holdfast-io/holdfast/server"
)

func TestErrorOfEachRouteIsShort(t *testing.T) {
	p, huge := newRig(t, server.KARConfig{}).join(restApp()), strings.Repeat("9", 20_000)
	for _, line := range []string{
		`POST /actor/A/X/call/m []`, `POST /await X`, `POST /actor/A/x/state {"updates":X}`, `POST /actor/A/x/state/k {"op":"X"}`,
		`PUT /actor/A/x/reminders/r {"path":"/m","targetTime":"X"}`, `PUT /actor/A/x/reminders/r {"path":"/m","period":"X"}`,
		`PUT /actor/A/x/events/e {"path":"/m","topic":"X"}`, `PUT /event/X {}`, `POST /event/X/publish {}`, `GET /system/information/X `,
	} {
		words := strings.SplitN(strings.ReplaceAll(line, "X", huge), " ", 3)
		if got := p.ask(words[0], "/kar/v1"+words[1], words[2]); got.status < 400 || len(got.body) > excerpt.BytesMax+1 {
			t.Errorf("%s: got %d with %d bytes: %.200s", line, got.status, len(got.body), got.body)
		}
	}
}

func TestBodyForTheSidecarMayHaveAByteOrderMark(t *testing.T) {
	p := newRig(t, server.KARConfig{}).join(restApp())
	if got := p.ask("POST", "/kar/v1/actor/A/x/state", "\ufeff"+`{"updates":{"k":1}}`); got.status != 200 {
		t.Errorf("got %v, want 200", got)
	}
}
