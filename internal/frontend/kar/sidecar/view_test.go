package sidecar_test

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/api/views"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

// askView makes a request of a path below /v1/views/ at the server.
func (r *rig) askView(method, path, body string) string {
	request, _ := http.NewRequest(method, "http://"+r.address+"/v1/views/"+path, strings.NewReader(body))
	request.Close = true
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		r.t.Fatal(err)
	}
	defer response.Body.Close()
	text, _ := io.ReadAll(response.Body)
	return string(text)
}

func TestDeclaredViewsFollowEachChangeOfAnActor(t *testing.T) {
	t.Parallel()
	r := newRig(t, server.KARConfig{})
	p := r.join(&app{methods: map[string]method{"rename": func(c *call) any { c.set("title", `"Green"`); return nil }}})
	wantRows := func(path, want string) {
		t.Helper()
		var page views.Rows
		text, got := r.askView("GET", path, ""), ""
		_ = json.Unmarshal([]byte(text), &page)
		for _, row := range page.Rows {
			got += fmt.Sprintf("%s %s %s;", row.Order, row.Key, row.Value)
		}
		if got != want || strings.Contains(text, `"code"`) {
			t.Errorf("%s: got %s, want %s", path, text, want)
		}
	}
	p.ask("PUT", "/kar/v1/actor/A/tea/state/title", `"Tea"`)
	p.ask("PUT", "/kar/v1/actor/A/tea/state/members/ada", `{"joined":10}`)
	for name, paths := range map[string]string{
		"rooms-of": `"group":"state.members.*.key","order":"state.members.*.value.joined","values":["state.title"]`,
		"tagged":   `"group":"state.tags","values":["state"]`,
	} {
		r.askView("PUT", name, `{"of":"kar-actor","app":"app","type":"A",`+paths+"}")
		livetest.Eventually(t, name+" is built", func() bool { return strings.Contains(r.askView("GET", name, ""), `"ready"`) })
	}
	p.ask("PUT", "/kar/v1/actor/A/go/state/members/ada", `{"joined":5}`)
	wantRows("rooms-of/ada", `5 app/A/go {"title":null};10 app/A/tea {"title":"Tea"};`)
	p.ask("PUT", "/kar/v1/actor/A/go/state/tags", `["x","y"]`)
	wantRows("tagged/y", `"" app/A/go {"state":{"members":{"ada":{"joined":5}},"tags":["x","y"]}};`)
	p.invoke("tea", "rename", "[]")
	p.ask("DELETE", "/kar/v1/actor/A/go/state/members/ada", "")
	r.restart()
	wantRows("rooms-of/ada", `10 app/A/tea {"title":"Green"};`)
	p.ask("DELETE", "/kar/v1/actor/A/tea/state", "")
	wantRows("rooms-of/ada", "")
}
