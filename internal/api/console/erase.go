package console

import (
	"encoding/json"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/holdfast-io/holdfast/internal/api/console/show"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

// An erasure does not search the data of others, so its outcome says where to look.
const (
	copiesOfEntity = "Copies may remain in the runs that have called it, in the events of topics, and in the entries of feeds. Erase those there."
	copiesOfRun    = "Copies may remain in the entities and other runs that it has called or that have called it, in the events of topics, and in the entries of feeds. Erase those there."
)

// reportErasure does not claim an erasure where nothing was stored, since the key may be mistyped.
func reportErasure(subject string, body []byte) string {
	var e answer.Erasure
	if json.Unmarshal(body, &e) != nil || e.Found {
		return ""
	}
	return "Nothing is stored about " + subject
}

func eraseEntity(v *visit, form url.Values) (*plan, error) {
	t := targetOf(form)
	p := plan{Command: "Erase %s", done: "Erased %s", Harmful: true, Type: show.Exact(t.key), then: ui("entities", t.kind), report: reportErasure, note: copiesOfEntity,
		Effect: "All that it has when you confirm is gone for good: its state, waiting work, recorded answers, dead letters and last changes."}

	all, err := v.kinds()
	subject := t.String()
	if name := all.feedOf(t.kind); name != "" {
		subject, p.then = "key "+show.ID(t.key)+" of feed "+name, ui("feeds", name)
	}
	return p.about(subject, post(v1("erase", t.kind, t.key), nil)), err
}

func eraseRuns(v *visit, form url.Values) (*plan, error) {
	p, err := runs.action("erase", plan{Command: "Erase %s", done: "Erased %s", Harmful: true, Type: "erase", report: reportErasure, note: copiesOfRun,
		Effect:  "An open run is terminated. All runs of the id are gone for good, with their inputs, results, signals and dead letters.",
		Options: []option{{Name: "children", Label: "Also erase the workflows that they have started"}}})(v, form)
	if err == nil && p.bulk == nil {
		for n, target := range form["target"] {
			p.calls[n].address = v1("erase") + "/" + join(split(target)...)
		}
	}
	return p, err
}

// addLeft records what an erasure has left: a remark about the first entry, and each one about another application.
// It ignores any other answer.
func (o *outcome) addLeft(body []byte) {
	var erasure struct{ Left []answer.Left }
	if json.Unmarshal(body, &erasure) != nil || len(erasure.Left) == 0 {
		return
	}

	first := erasure.Left[0]
	o.Text += fmt.Sprintf(" (%d left, such as %s/%s: %s)", len(erasure.Left), first.Kind, show.ID(first.Key), first.Remedy)

	for _, l := range erasure.Left {
		if l.Type == answer.LeftRemote || l.Type == answer.LeftSpared || strings.HasPrefix(l.Kind, msg.RemotePrefix) {
			o.Remote = append(o.Remote, l)
		}
	}
}

// withoutOwnKinds drops the leftovers at kinds that only have a name like those that Remote adds.
func (v *visit) withoutOwnKinds(left []answer.Left) []answer.Left {
	if len(left) == 0 {
		return nil
	}

	all, _ := v.kinds() // After an error all entries stay, because none must be lost.
	return slices.DeleteFunc(left, func(l answer.Left) bool {
		kind := all.named(l.Kind)
		return strings.HasPrefix(l.Kind, msg.RemotePrefix) && len(kind.Handlers) > 0 && kind.Application == ""
	})
}
