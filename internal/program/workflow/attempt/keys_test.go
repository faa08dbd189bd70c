package attempt_test

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"unicode"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/workflow/attempt"
)

// request makes a whole request to a target, and returns the end of its key.
func request(keys *attempt.Keys, target int) string {
	keys.Logger = func(context.Context) *slog.Logger { return slog.New(slog.DiscardHandler) }
	suffix, end := keys.Begin(context.Background(), attempt.Scope{"kind", fmt.Sprint(target), "add"}, 1, nil)
	end(false)
	return suffix
}

func TestResumedAttemptRepeatsOnlyTheKeysAfterTheHeartbeat(t *testing.T) {
	for _, targets := range []int{1, 3, 10_000} {
		round := func(keys *attempt.Keys) (suffixes []string) {
			for target := range targets {
				suffixes = append(suffixes, request(keys, target))
			}
			return suffixes
		}
		var first, second attempt.Keys
		first.Resume(msg.Payload{})
		round(&first)
		first.Save(text("0"))
		before := round(&first)
		detail := first.Save(text("1"))
		after := round(&first)
		second.Resume(detail)
		if got := round(&second); !slices.Equal(got, after) {
			t.Errorf("%d targets: the second attempt has other keys than the first", targets)
		}
		if all := slices.Compact(slices.Sorted(slices.Values(append(before, after...)))); len(all) != 2*targets {
			t.Errorf("%d targets: got %d keys, want %d", targets, len(all), 2*targets)
		}
		if size := len(detail.ContentType); size > 96<<10 {
			t.Errorf("%d targets: the counts take %d bytes", targets, size)
		}
	}
}

// lostEffects is the result of runAttempts if an attempt notices that it has lost a request.
const lostEffects = -1

// runAttempts runs the attempts of a script, which blanks separate. It returns the number of requests that take effect,
// and the log. A letter is a request with that body, and capitals have a second target. "?" reads the detail, "." is a
// heartbeat with a new detail, "=" is one with the last detail, and "/" makes a new client. The request "!" is refused.
func runAttempts(t *testing.T, script string) (effects int, log string) {
	t.Helper()
	var lines strings.Builder
	logger := slog.New(slog.NewTextHandler(&lines, nil))
	detail, progress := text("0"), 0
	bodies := map[string]rune{}
	for calls := range strings.FieldsSeq(script) {
		keys := attempt.Keys{Activity: "t/import", Logger: func(context.Context) *slog.Logger { return logger }}
		var position uint64
		for _, call := range calls {
			switch call {
			case '?':
				keys.Resume(detail)
			case '.':
				progress++
				detail = keys.Save(text(fmt.Sprint(progress)))
			case '=':
				detail = keys.Save(text(fmt.Sprint(progress)))
			case '/':
				position = 0
			default:
				position++
				suffix, end := keys.Begin(t.Context(), attempt.Scope{"kind", fmt.Sprint(unicode.IsUpper(call)), "add"}, position, []byte(string(call)))
				if keys.HasLostRequest() {
					return lostEffects, lines.String()
				}
				end(call == '!')
				if body, used := bodies[suffix]; used && body != call {
					t.Errorf("%s: %c has the key of %c", script, call, body)
				}
				bodies[suffix] = call
			}
		}
	}
	return len(bodies), lines.String()
}

func TestResumedAttemptTellsRepeatsFromNewRequests(t *testing.T) {
	const repeat, fresh = "a repeat", "a new request"
	var letters strings.Builder
	for letter := range rune(300) {
		letters.WriteRune('一' + letter)
	}
	long := letters.String()
	for _, c := range []struct {
		situation, script string
		effects           int
		warning           string
	}{
		{"code that never reads the detail", "a.a.b. a.a.b.", 3, ""},
		{"a setup before the reading", "aa?. aa?. aa?", 2, ""},
		{"a setup before the reading, and a loop", "s?a.b. s?c.", 4, ""},
		{"a loop with different requests", "?a.b.c. ?d.e.", 5, ""},
		{"a loop that resumes after its first request", "?a. ?b.", 2, ""},
		{"requests after the last heartbeat", "?a.bc ?bc.d", 4, ""},
		{"requests after the last new detail", "?a.b=c= ?bc.d", 4, ""},

		{"a setup", "?a. ?a. ?a", 1, repeat},
		{"a setup, and many details", "?ab... ?ab", 2, repeat},
		{"two equal setup requests", "?aa. ?aa. ?aa", 2, repeat},
		{"a setup on both sides of a new detail", "?a.b. ?a.b. ?ab", 2, repeat},
		{"a setup that a crash interrupts", "?a.b ?a.bc. ?abc", 3, repeat},
		{"a new detail before the setup", "?.a. ?.a. ?.a", 1, repeat},
		{"a first request that differs", "?ab. ?Ab", 3, repeat},
		{"a first request that differs, to the same target", "?Ab. ?ab", 3, repeat},
		{"a setup with a client for each request", "?/a/A/a. ?/A/a/a", 3, repeat},
		{"a setup that is longer than a heartbeat records", "?" + long + "b. ?" + long + "bc. ?" + long + "bc", 302, repeat},
		{"a setup, and a loop with different requests", "?sa.b. ?sc. ?sd.", 5, repeat},
		{"a setup, and a loop with equal requests", "?sa.a. ?sa.a.", 5, repeat},

		{"a loop with equal requests", "?a.a.a.a.a. ?a.a.a.a.a.", 10, fresh},
		{"that loop with a client for each request", "?/a./a./a. ?/a./a.", 5, fresh},
		{"that loop in three attempts", "?a.a.a ?a. ?a.a.", 5, fresh},
		{"a loop that begins with its heartbeat", "?=a.a.a ?=a.a", 4, fresh},
		{"a loop with batches", "?aa.aa.a ?aa.", 6, fresh},
		{"a loop with one heartbeat, halfway", "?aaaaa. ?aaaaa", 10, fresh},
		{"a loop that resumes after its first batch", "?aaa.a ?aaa.", 6, fresh},
		{"a loop with two requests", "?aB.aB. ?aB.", 6, fresh},
		{"a loop in which a request returns", "?a.b.c. ?d.b.", 5, fresh},
		{"a loop that returns to a target", "?a.A. ?A.", 3, fresh},

		{"a refused request that later rounds equal", "?!. ?!.!.", 2, repeat},

		// A loop that has looked like a setup is noticed at its next round.
		{"equal requests, resumed after the first round", "?a. ?a.a.", lostEffects, repeat},
		{"equal requests, resumed after a first batch of two", "?aa. ?aa.a", lostEffects, repeat},
		{"a third equal request in a batch", "?aa. ?aaa", lostEffects, repeat},

		// These are the same calls as those of a setup.
		{"a loop that ends with its second batch", "?aa. ?aa.", 2, repeat},
	} {
		effects, log := runAttempts(t, c.script)
		if effects != c.effects {
			t.Errorf("%s (%s): got %d effects, want %d", c.situation, c.script, effects, c.effects)
		}
		warned := strings.Contains(log, `treated_as="`+c.warning) && strings.Contains(log, "activity=t/import") && strings.Contains(log, "IdempotencyKey")
		if c.warning == "" && log != "" || c.warning != "" && !warned {
			t.Errorf("%s (%s): got the log %q, want the warning %q", c.situation, c.script, log, c.warning)
		}
	}
}

func TestHeartbeatDoesNotCountARequestInFlight(t *testing.T) {
	var first, second attempt.Keys
	request(&first, 0)
	first.Save(text("0"))
	request(&first, 0)
	want, _ := first.Begin(t.Context(), attempt.Scope{"kind", "0", "add"}, 1, nil)
	second.Resume(first.Save(text("1")))
	if got := request(&second, 0); got != want {
		t.Errorf("got the key %s, want %s again", got, want)
	}
}

func text(s string) msg.Payload { return msg.Payload{Body: []byte(s)} }
