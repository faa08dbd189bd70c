package msg

import (
	"errors"
	"testing"
)

// Goal: no rewording changes a decision. Method: each predicate gets its constructor's error, the same words without
// further codes as release 0.4.0 has stored and sent them, and the errors of all other constructors. Golden texts are never edited.

func TestPredicatesKnowTheirErrorsAndTheGoldenWords(t *testing.T) {
	run := Ref{Kind: "bill", Key: "a"}
	first, later := Errorf(CodeFailed, "declined"), Errorf(CodeFailed, "down")
	again := func(w LaterWork) *Error { return Errorf(CodeFailed, "%s", first.Message+w.Opening()+later.Error()) }
	cases := []struct {
		name   string
		made   *Error
		golden string
		is     func(*Error) bool
	}{
		{"erased", ErasedError(run), "bill/a was erased: the request does not run again", func(e *Error) bool { return (&Answer{Target: run, Err: e}).IsErased() }},
		{"erased without a target", ErasedError(Ref{}), "the answer was erased: the request does not run again", func(e *Error) bool { return (&Answer{Err: e}).IsErased() }},
		{"conflict", StartConflict(run, "and is running"), "bill/a already exists and is running", func(e *Error) bool { return IsStartConflict(e, run) }},
		{"again", again(LaterCompensation), "declined; compensation: failed: down", HasFailedAgain},
		{"again", again(LaterCleanup), "declined; cleanup: failed: down", HasFailedAgain},
		{"not begun", NotBegun(run, "queued"), "bill/a has not begun: it is queued", IsNotBegun},
		{"absent", Absent(run), "bill/a does not exist: it was never used, or it was deleted", func(e *Error) bool { return IsAbsent(e.Message) }},
		{"mismatch", Errorf(CodeFailed, "%s", Acceptable(Mismatch(run, "step 3 differs"))),
			"workflow bill/a does not match its journal: step 3 differs; deploy the earlier code, or accept the difference with: holdfast workflow accept",
			func(e *Error) bool {
				return IsMismatch(e.Message) && IsAcceptable(e.Message) && MismatchStep(e.Message) == 3
			}},
		{"parked", ParkedError(run, "panic"), "bill/a is parked and takes no calls until it is resumed: panic", IsParked},
		{"view", ViewRebuilding("v"), "view v is being rebuilt: wait, or ask for stale rows; holdfast view show has the progress", IsViewRebuilding},
		{"compaction", CompactionPending(1, errors.New("down")),
			"log group 1 is not compacted yet: down; the server keeps trying, and holdfast compact --resume waits for it", IsCompactionPending},
		{"name", UnknownName("queue", "q", "holdfast queues lists them"), `there is no queue "q": holdfast queues lists them`, func(e *Error) bool { return IsUnknownName(e, "q") }},
		{"memory", MemoryShort(), "the server is short of memory and has refused new work: delete data, or raise its limit", NamesNoLimit},
	}
	for _, c := range cases {
		if c.made.Message != c.golden {
			t.Errorf("%s: got the words %q, want %q", c.name, c.made.Message, c.golden)
		}
		if !c.is(&Error{Code: c.made.Code, Message: c.golden}) {
			t.Errorf("%s: the predicate refuses the golden words", c.name)
		}
		for _, other := range cases {
			if got := c.is(other.made); got != (other.name == c.name) {
				t.Errorf("%s: got %v for %v", c.name, got, other.made)
			}
		}
	}
}

func TestFurtherCodesDecideWithoutWords(t *testing.T) {
	for code, is := range map[string]func(*Error) bool{CodeParked: IsParked, CodeViewRebuilding: IsViewRebuilding, CodeCompactionPending: IsCompactionPending} {
		other := Errorf(CodeUnavailable, "other words")
		if code == CodeCompactionPending {
			other.Code = CodeConflict
		}
		if !is(other.With(code)) || is(other) || is(nil) {
			t.Errorf("the code %s does not decide alone", code)
		}
	}
}

func TestNoPlaceIsKnownByItsCodeAndItsRun(t *testing.T) {
	run := Ref{Kind: "bill", Key: "a"}
	reworded := NoPlace(run, 3)
	reworded.Message = "other words"
	if !IsNoPlace(reworded, run) {
		t.Error("the words decide")
	}
	for _, other := range []*Error{nil, NoPlace(Ref{Kind: "bill", Key: "b"}, 3), Errorf(CodeResourceExhausted, "%s", NoPlace(run, 3).Message)} {
		if IsNoPlace(other, run) {
			t.Errorf("%v counts as a refusal, want it to be the error of the run", other)
		}
	}
}

func TestMismatchStepIsTheFirstThatDiffers(t *testing.T) {
	for difference, want := range map[string]uint64{"step 12: a": 12, "the run waited before step 4, and": 4, "the run has ended before step 2": 0} {
		if got := MismatchStep(Mismatch(Ref{Kind: "w", Key: "step 9"}, difference)); got != want {
			t.Errorf("%q: got %d, want %d", difference, got, want)
		}
	}
}

func TestReasonOfAParkedEntityIsPrivate(t *testing.T) {
	if _, private := ParkedError(Ref{Kind: "bill", Key: "a"}, "card 4711").Split(false); private != "card 4711" {
		t.Errorf("got the private part %q, want the reason", private)
	}
}
