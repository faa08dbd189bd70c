package connect

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/codec"
	"github.com/holdfast-io/holdfast/internal/program/broker"
)

// This file keeps a renamed source from repeating the effects of its former name
// (docs/design/sources-and-sinks.md#a-source-with-a-new-name). A source that a start creates takes nothing until its first
// activity has looked for a twin, and pauses if there is one.

// codeMayRepeat is the code with which such a source refuses a delivery of a webhook that has no verdict.
const codeMayRepeat = "may_repeat"

// headerVerdict tells such a source whether a twin has the delivery.
const (
	headerVerdict   = "verdict"
	verdictNew      = "new"
	verdictRepeated = "repeated"
)

// headerShowRule asks a source that takes a delivery for its rule, because it may be deleted before the verdict.
const headerShowRule = "show-rule"

// twinWait bounds one search for a twin. The source shows a failure, and tries again.
const twinWait = 30 * time.Second

// twinUnknown is the entry keyTwin of a source that has not looked for a twin yet. No source can have this name.
const twinUnknown = "?"

// search is a read with the fields of one that only looks for a twin, and of the first after a deletion. Without those, it has the encoding of a read.
type search struct {
	read
	Check bool   // the read is such a search
	Twin  string // its result

	Revived  bool // see root
	Replaced bool // its result: the topic is not the one of the position
}

// Fields implements codec.Noun.
func (s *search) Fields(v *codec.Visitor) {
	s.read.Fields(v)
	v.Bool(1180, &s.Check)
	v.Text(1181, &s.Twin)
	v.Bool(1182, &s.Revived)
	v.Bool(1183, &s.Replaced)
}

func (t *turn) isUnchecked() bool { return t.own().twin == twinUnknown }

// mayRepeat reports whether the source is paused for a twin, or has not looked for one yet.
func (t *turn) mayRepeat() bool { return t.isUnchecked() || (t.own().twin != "" && t.Paused) }

func (t *turn) setTwin(name string) {
	t.own().twin = name
	if name == "" {
		t.remove(fieldOwn, keyTwin)
	} else {
		t.put(fieldOwn, keyTwin, []byte(name))
	}
}

// endCheck takes the result of the search for a twin. The result of a read does not count.
func (t *turn) endCheck(r *search) {
	if !r.Check {
		return
	}
	t.setTwin(r.Twin)
	t.Failures = 0
	t.Problem = ""
	if r.Twin != "" {
		t.Paused = true
		t.report("%s", t.twinProblem())
	}
}

// twinProblem returns why the source has begun with a pause, or "".
func (t *turn) twinProblem() string {
	if !t.mayRepeat() || t.isUnchecked() {
		return ""
	}
	seek := "seek this one to its offsets, "
	if rule := &t.own().rule; rule.isHook() || rule.IsLog() {
		seek = ""
	}
	return fmt.Sprintf("paused, because it would repeat source %s: to keep this name, delete that source, %sand run holdfast source resume %s",
		t.own().twin, seek, t.name())
}

// findFormerName returns a twin of a source, or "". If the configuration has both, neither is a former name.
func (p *Program) findFormerName(ctx context.Context, source, from string) (string, error) {
	c := &p.config
	if c.Door == nil {
		return "", nil
	}

	ctx, cancel := context.WithTimeout(ctx, twinWait)
	defer cancel()
	rules, err := Operator{Door: c.Door, Config: c}.storedRules(ctx, from)
	if err != nil {
		return "", fmt.Errorf("compare the source with the others: %s", err.Message)
	}

	own, isListed := rules[source]
	if !isListed { // the directory gets its entry after the turn that has started this activity
		var s Source
		if err := (Operator{Door: c.Door}).call(ctx, source, handlerShow, &request{}, &s); err != nil {
			return "", fmt.Errorf("read the rule: %s", err.Message)
		}
		own = s.SourceRule
	}

	_, isDeclared := c.Sources[source]
	for _, name := range slices.Sorted(maps.Keys(rules)) {
		_, isOtherDeclared := c.Sources[name]
		if name == source || (isDeclared && isOtherDeclared) || !c.areTwins(own, rules[name]) {
			continue
		}
		switch isFormer, err := p.isFormerName(ctx, source, name); {
		case err != nil:
			return "", err
		case isFormer:
			return name, nil
		}
	}
	return "", nil
}

// shownTwin returns twinUnknown while the source searches, the twin for which it has paused, or "".
func (t *turn) shownTwin() string {
	if (t.isUnchecked() && t.Paused) || !t.mayRepeat() {
		return ""
	}
	return t.own().twin
}

// isFormerName reports whether a source must pause for a twin. It need not if the twin has paused for it. If both
// search, the later name pauses, and the earlier one gets an error until then. So exactly one of them runs.
func (p *Program) isFormerName(ctx context.Context, source, twin string) (bool, error) {
	var shown struct {
		Twin string `json:"twin"`
	}
	if err := (Operator{Door: p.config.Door}).call(ctx, twin, handlerShow, &request{}, &shown); err != nil {
		return false, fmt.Errorf("compare the source with %s: %s", twin, err.Message)
	}
	if shown.Twin == twinUnknown && source < twin {
		return false, fmt.Errorf("wait for source %s, which is new too and would repeat this one", twin)
	}
	return shown.Twin != source, nil
}

func (c *Config) areTwins(a, b SourceRule) bool {
	return len(c.FindTwins(map[string]SourceRule{"a": a, "b": b})) > 0
}

func (t *turn) showRule() {
	if msg.HeaderOf(t.Message.Headers, headerShowRule) != "" {
		t.outcome.Output = jsonPayload(&t.own().rule)
	}
}

// pushWithVerdicts gives a delivery to the sources that may repeat another. Taken has the results of push for those that have it.
func (o Operator) pushWithVerdicts(ctx context.Context, from string, taken map[string][]byte, unsure []string, r *broker.Record) *msg.Error {
	rules, err := o.storedRules(ctx, from)
	if err != nil {
		return err
	}

	var takers []SourceRule
	for _, name := range slices.Sorted(maps.Keys(taken)) {
		var rule SourceRule
		if err := json.Unmarshal(taken[name], &rule); err != nil {
			return msg.Errorf(msg.CodeFailed, "decode the rule of source %s: %v", name, err)
		}
		takers = append(takers, rule)
	}

	// A source that gets the delivery as a new one is a taker too, so its own twins skip it.
	for _, name := range unsure {
		verdict := verdictRepeated
		if !slices.ContainsFunc(takers, func(other SourceRule) bool { return o.Config.areTwins(rules[name], other) }) {
			verdict = verdictNew
			takers = append(takers, rules[name])
		}
		if _, err := o.push(ctx, name, r, msg.Header{Name: headerVerdict, Value: verdict}); err != nil {
			return err
		}
	}
	return nil
}
