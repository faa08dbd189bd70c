package console

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-io/holdfast/internal/api/console/show"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/program/connect"
)

// This file has the previews: each reads the targets of an action, in words and as preconditions.

const (
	// rowsPerPreview is the length of a page in which a preview searches for its targets, and pagesPerPreview bounds those pages.
	rowsPerPreview  = 1000
	pagesPerPreview = 100
)

// exactly returns a kind and a key that no other pair looks like.
func exactly(kind, key string) string { return kindText(kind) + "/" + show.Exact(key) }

// nothingToDo is the refusal of a question whose targets are all gone.
func nothingToDo(reasons ...string) error {
	return refuse(http.StatusConflict, "there is nothing to do: %s", strings.Join(reasons, "; "))
}

// orAll returns a preview that also serves an action on all that match. With nil, single rows need none.
func orAll(single preview) preview {
	return func(v *visit, form url.Values, p *plan) (*shown, error) {
		switch {
		case p.bulk != nil:
			return previewMatches(v, form, p)
		case single == nil:
			return new(shown), nil
		}
		return single(v, form, p)
	}
}

// previewMatches takes the selection from a dry run, which leaves out the rows that would refuse the action.
func previewMatches(v *visit, form url.Values, p *plan) (*shown, error) {
	var dry answer.Bulk
	if err := v.api.read(post(set(p.calls[0].address, "dry_run", true, "select", true), nil), &dry); err != nil {
		return nil, err
	}
	selection := dry.Selection
	body, err := json.Marshal(map[string]string{"selection": selection.Token})
	s := &shown{Count: selection.Count, Body: string(body), Lines: []string{filterInWords(form)}}
	for _, row := range selection.First {
		s.Lines = append(s.Lines, exactly(row.Kind, row.Key))
	}
	if more := selection.Count - len(selection.First); more > 0 {
		s.Lines = append(s.Lines, "and "+show.Number(more)+" more")
	}

	if refused := dry.Matched - selection.Count; refused > 0 {
		s.LeftOut = []string{fmt.Sprintf("%s that would refuse it, such as: %s", p.bulk.count(refused), dry.Failures[0].Error.Message)}
	}
	if selection.Count == 0 {
		return nil, nothingToDo(append(s.LeftOut, "nothing else matches now")...)
	}
	return s, err
}

func filterInWords(form url.Values) string {
	var parts []string
	for _, name := range filters {
		for _, value := range distinct(form[name]) {
			if at, err := time.Parse(time.RFC3339Nano, value); err == nil {
				value = at.Format(time.RFC3339) // a list pins its rows to the nanosecond
			}
			if value != "" {
				parts = append(parts, name+"="+show.Exact(value))
			}
		}
	}
	return "All that match " + strings.Join(parts, ", ") + ", ticked or not:"
}

// previewRuns and previewOpenRuns name the present run of each target. The second leaves out those that have ended.
var (
	previewRuns     = orAll(func(v *visit, form url.Values, _ *plan) (*shown, error) { return v.presentRuns(form, false) })
	previewOpenRuns = orAll(func(v *visit, form url.Values, _ *plan) (*shown, error) { return v.presentRuns(form, true) })
)

func (v *visit) presentRuns(form url.Values, needsOpen bool) (*shown, error) {
	s := new(shown)
	var kept []string
	for _, path := range form["target"] {
		t := targetOf(url.Values{"target": {path}})
		var w answer.Workflow
		err := v.api.get(set(v1("workflows", t.kind, t.key, "steps"), "limit", 1), &w)
		if optional(err) != nil {
			return nil, err
		}

		// The server judges a run that has ended but may still take the action.
		name, hasEnded := exactly(t.kind, t.key), !w.EndedAt.IsZero() && w.TailCall == nil && w.Parked == nil
		switch present := fmt.Sprint(w.Run); {
		case err != nil:
			s.LeftOut = append(s.LeftOut, name+" does not exist")
		case needsOpen && hasEnded:
			s.LeftOut = append(s.LeftOut, name+" has ended; it is "+w.Status)
		case cmp.Or(form.Get("run"), present) != present: // the page of a run names the one whose steps it has shown
			return nil, runReplaced(t)
		default:
			kept, s.Preconditions = append(kept, path), append(s.Preconditions, url.Values{"run": {present}})
			s.Lines, s.Starts = append(s.Lines, name+", "+runInWords(&w)), append(s.Starts, w.StartedAt)
			s.hasEnded = s.hasEnded || hasEnded
		}
	}

	if len(kept) == 0 {
		return nil, nothingToDo(s.LeftOut...)
	}
	form["target"] = kept
	return s, nil
}

// previewReceiver names the run of a signal. A starting signal that finds it ended starts another, which the question must have said.
func previewReceiver(v *visit, form url.Values, _ *plan) (*shown, error) {
	s, err := v.presentRuns(form, false)
	switch {
	case err != nil:
		return nil, err
	case s.hasEnded:
		s.Effect = "This run has ended, so a starting signal starts another run, and any other is refused. " + final
	default:
		s.Preconditions[0].Set("if_started", "true")
	}
	return s, nil
}

func runInWords(w *answer.Workflow) string {
	status := w.Status
	if w.Paused && w.EndedAt.IsZero() {
		status = answer.IsPaused
	}
	return show.Ordinal(max(w.RunCount, 1)) + " run: " + status
}

// previewParked names the message at which an entity is parked.
func previewParked(v *visit, form url.Values, _ *plan) (*shown, error) {
	t := targetOf(form)
	var page answer.ParkedPage
	if err := v.api.get(set(v1("parked"), "kind", t.kind, "key", t.key), &page); err != nil {
		return nil, err
	}
	if len(page.Parked) == 0 {
		return nil, nothingToDo(exactly(t.kind, t.key) + " is not parked")
	}

	e := page.Parked[0]
	line := exactly(t.kind, t.key) + " is parked, but no message waits as the cause"
	if m := e.Message; m != nil {
		line = messageInWords(t.kind, t.key, m.Handler, m.Input)
	}
	return oneTarget(line, "parked_since", e.Since.UTC().Format(time.RFC3339Nano)), nil
}

func messageInWords(kind, key, work, input string) string {
	return strings.TrimSpace(exactly(kind, key) + ": " + work + " " + input)
}

// evenIfChanged lets a person delete an entity that changes faster than anyone can confirm.
var evenIfChanged = option{Name: "even_if_changed", Label: "Also if it changes before I confirm", isLocal: true}

// previewEntity reads a summary, because the state itself may be too large.
func previewEntity(v *visit, form url.Values, _ *plan) (*shown, error) {
	t := targetOf(form)
	var page answer.KeyPage
	if err := v.api.get(set(v1("entities", t.kind), "prefix", t.key, "details", true, "limit", 1), &page); err != nil {
		return nil, err
	}
	if len(page.Details) == 0 || page.Details[0].Key != t.key {
		return nil, nothingToDo(exactly(t.kind, t.key) + " does not exist")
	}

	e := page.Details[0]
	parts := []string{exactly(t.kind, t.key), fmt.Sprint("version ", e.Version)}
	for _, f := range e.Fields {
		parts = append(parts, f.Name+": "+show.Brief(f.Value))
	}
	return oneTarget(strings.Join(parts, ", "), "version", fmt.Sprint(e.Version)), nil
}

// searchPages reads the pages of a list until found returns true for one. Found also returns the cursor of the next page.
func searchPages[Page any](v *visit, address string, found func(*Page) (done bool, next string)) error {
	after := ""
	for range pagesPerPreview {
		page := new(Page)
		if err := v.api.get(set(address, "after", after), page); err != nil {
			return err
		}
		done, next := found(page)
		if after = next; done || next == "" {
			return nil
		}
	}
	return refuse(http.StatusConflict, "the list has more than %d pages before the chosen rows: use the command line", pagesPerPreview)
}

// previewLetters puts the chosen dead letters in the order in which they were given up. A letter's id is its identity.
func previewLetters(v *visit, form url.Values, _ *plan) (*shown, error) {
	chosen := distinct(form["target"])
	var found []answer.DeadLetter
	address := pass(set(v1("dead-letters"), "order", "newest", "limit", rowsPerPreview), form, "cause")
	if err := searchPages(v, address, func(page *answer.DeadLetterPage) (bool, string) {
		found = append(found, slices.DeleteFunc(page.DeadLetters, func(l answer.DeadLetter) bool { return !slices.Contains(chosen, l.ID) })...)
		return len(found) == len(chosen), page.Next
	}); err != nil {
		return nil, err
	}

	s := new(shown)
	if gone := len(chosen) - len(found); gone > 0 {
		s.LeftOut = []string{show.Count(gone, "chosen message is", "chosen messages are") + " gone"}
	}
	if len(found) == 0 {
		return nil, nothingToDo(s.LeftOut...)
	}
	form.Del("target")
	for _, l := range slices.Backward(found) {
		form.Add("target", l.ID)
		s.Lines = append(s.Lines, messageInWords(l.Kind, l.Key, l.Handler, show.Brief(l.Input)))
	}
	return s, nil
}

// effectsOfEnd has the effect of ending an item of waiting work, by its type. The plan has that of a message.
var effectsOfEnd = map[string]string{
	answer.ItemRun:          "The run is terminated before it begins.",
	answer.ItemActivity:     "The activity fails, and is not tried again. A running attempt is interrupted. Its caller gets an error, and its code decides how to continue.",
	answer.ItemSentActivity: "The activity is not tried again, and is kept as a dead letter. A running attempt is interrupted.",
}

// previewItem describes an item of waiting work. Its id is its identity.
func previewItem(v *visit, form url.Values, _ *plan) (*shown, error) {
	t, id := targetOf(form), split(form.Get("target"))[2] // the plan has checked the segments
	var s *shown
	err := searchPages(v, set(v1("waiting"), "kind", t.kind, "key", t.key, "limit", rowsPerPreview), func(page *answer.WaitingPage) (bool, string) {
		if at := slices.IndexFunc(page.Waiting, func(i answer.Item) bool { return i.ID == id }); at >= 0 {
			i := page.Waiting[at]
			work := strings.TrimSpace(strings.ReplaceAll(i.Type, "_", " ") + " " + i.Name)
			s = &shown{Lines: []string{messageInWords(t.kind, t.key, work, i.Input)}, Effect: effectsOfEnd[i.Type]}
		}
		return s != nil, page.Next
	})
	if err == nil && s == nil {
		return nil, nothingToDo("the work no longer waits at " + exactly(t.kind, t.key))
	}
	return s, err
}

// previewRecords names the last dead letter of a source, for an action on all. A single letter's id is its identity.
func previewRecords(v *visit, form url.Values, _ *plan) (*shown, error) {
	if !form.Has("all") {
		return new(shown), nil
	}

	// Beyond the pages that a preview reads, the action takes only the letters that it has counted.
	count, last, more := 0, "", true
	for n := 0; more && n < pagesPerPreview; n++ {
		var page connect.Letters
		if err := v.api.get(set(v1("sources", form.Get("source"), "letters"), "after", last), &page); err != nil {
			return nil, err
		}
		for _, l := range page.Letters {
			count, last = count+1, fmt.Sprint(l.ID)
		}
		more = page.More
	}
	if count == 0 {
		return nil, nothingToDo("the source has no dead letters")
	}

	s := oneTarget("The letters up to the id "+last+". Later ones stay.", "last", last)
	s.Count = count
	return s, nil
}

func previewSubscription(v *visit, form url.Values, _ *plan) (*shown, error) {
	var topic answer.Topic
	if err := v.api.get(v1("topics", form.Get("topic")), &topic); err != nil {
		return nil, err
	}
	for _, s := range topic.Subscriptions {
		if s.Name == form.Get("subscription") && s.Problem != "" {
			return oneTarget(fmt.Sprintf("Event %d: %s", s.Next, s.Problem), "event", fmt.Sprint(s.Next)), nil
		}
	}
	return nil, nothingToDo("no event fails now")
}

func previewSink(v *visit, form url.Values, _ *plan) (*shown, error) {
	var sink connect.Sink
	switch err := v.api.get(v1("sinks", form.Get("sink")), &sink); {
	case err != nil:
		return nil, err
	case !sink.Refused:
		return nil, nothingToDo("the target refuses nothing now")
	case strings.HasPrefix(sink.From, "view/"): // its rows have no numbers
		return oneTarget(sink.Problem, "problem", sink.Problem), nil
	}
	return oneTarget(fmt.Sprintf("Event %d: %s", sink.Next, sink.Problem), "event", fmt.Sprint(sink.Next)), nil
}

func previewEndpoint(v *visit, form url.Values, _ *plan) (*shown, error) {
	var key answer.FeedKey
	if err := v.api.get(v1("feeds", form.Get("feed"), form.Get("key"), "endpoints"), &key); err != nil {
		return nil, err
	}
	for _, e := range key.Endpoints {
		if e.Name == form.Get("endpoint") && e.Problem != "" {
			return oneTarget("The entry after "+e.After+": "+e.Problem, "after", e.After), nil
		}
	}
	return nil, nothingToDo("no entry fails now")
}
