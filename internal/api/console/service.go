package console

import (
	"encoding/json"
	"net/url"
	"slices"

	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/program/service/invoke"
)

// This file has the parts of pages and actions for the invocations of services.

// Invoked returns the service, the scope, the key and the handler of an invocation that has begun. It is empty for other runs.
func (r *run) Invoked() string {
	if !r.Kinds.IsForeign(r.Name) {
		return ""
	}
	return invoke.TargetIn(func(attribute string) (text string) {
		_ = json.Unmarshal(r.Attributes[attribute], &text) // it may be absent
		return text
	}).Path()
}

// HasPausedInvocation reports whether the page lists one.
func (l *runList) HasPausedInvocation() bool {
	return slices.ContainsFunc(l.Workflows, func(r answer.Run) bool { return r.Handler != "" && r.Condition == answer.IsPaused })
}

// resumeOnLatest resumes invocations of services on the newest deployment of each.
func resumeOnLatest(v *visit, form url.Values) (*plan, error) {
	p, err := runs.action("resume", plan{Command: "Resume %s on the newest deployment", done: "Resumed %s on the newest deployment",
		Effect: "A paused invocation continues with the newest code of its service, which must repeat the commands that it has recorded."})(v, form)
	if err != nil {
		return p, err
	}
	for n := range p.calls {
		p.calls[n].address = set(p.calls[n].address, "deployment", "latest")
	}
	return p, nil
}

// PausedInvocations returns the number of paused invocations. They are no trouble with a cause, but hold their keys.
func (s *summary) PausedInvocations() int {
	if s.Invocations == nil {
		return 0
	}
	return countRuns(s.Workflows, "invocation", answer.IsPaused)
}
