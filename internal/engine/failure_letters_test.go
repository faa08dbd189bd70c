package engine

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/engine/deadletter"
	"github.com/holdfast-io/holdfast/internal/engine/rows"
	"github.com/holdfast-io/holdfast/internal/engine/scan"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// Goal: a partition with rows loses no dead letter, and keeps few in memory. Method: small limits, and crashes.

// firstLetter returns the dead letter with the lowest id, or nil.
func firstLetter(p *Partition) *msg.DeadLetter {
	for _, d := range p.deadLetters.Scan {
		return d
	}
	return nil
}

func newLetterRig(t *testing.T) *rig {
	r := newRig(t, 1, Limits{DeadLettersMax: 3}, thing("spoil"))
	r.program["spoil"] = spoil
	return r
}

// spoilAll makes a dead letter of each text, in spite of a crash.
func (r *rig) spoilAll(key string, texts ...string) {
	for _, text := range texts {
		q := msg.Request{Operation: msg.OperationSubmit, Target: ref(key), Handler: "spoil", Payload: body(text), Identity: msg.Identity{IdempotencyKey: text}}
		r.request(q)
		want(r.t, r.call(q), "")
	}
}

// pagedLetters returns the sorted inputs of the dead letters, from pages of two.
func (r *rig) pagedLetters() string {
	var inputs []string
	for after := ""; ; {
		page := r.call(msg.Request{Operation: msg.OperationDeadLetters, Target: ref("a"), After: after, Limit: 2}).DeadLetters
		if len(page) == 0 {
			slices.Sort(inputs)
			return strings.Join(inputs, "")
		}
		for n := range page {
			inputs = append(inputs, string(page[n].Message.Payload.Body))
			after = page[n].Place()
		}
	}
}

func (r *rig) letterWith(input string) *msg.DeadLetter {
	all := r.allLetters()
	return all[slices.IndexFunc(all, func(d *msg.DeadLetter) bool { return string(d.Message.Payload.Body) == input })]
}

func (r *rig) discardLetter(d *msg.DeadLetter) *caller {
	return r.request(msg.Request{Operation: msg.OperationDiscard, Target: d.Message.Target, Invocation: d.ID})
}

func TestLettersBeyondTheLimitAreOnlyInRows(t *testing.T) {
	crashAfterEachRecord(t, newLetterRig, func(t *testing.T, r *rig) {
		r.spoilAll("a", "1", "2", "3", "4", "5")
		r.saveAll()
		r.spoilAll("b", "6", "7")
		r.discardLetter(r.letterWith("2"))
		r.discardLetter(r.letterWith("6"))
		wantText(t, "the letters", "13457", r.pagedLetters())
		r.saveAll()
		r.restart(nil)
		wantText(t, "letters, their bytes in memory, and pointers", "13457 0 5",
			r.pagedLetters(), r.partitions[0].deadLetters.Bytes, r.disks[0].count(rows.TableLetter))
	})
}

func TestUnwrittenChangesOfLettersWinOverRows(t *testing.T) {
	r := newLetterRig(t)
	d := r.disks[0]
	r.spoilAll("a", "1", "2", "3", "4")
	d.stuck = true
	r.saveAll()
	first := r.letterWith("1")
	r.discardLetter(first)
	r.spoilAll("a", "5")
	wantText(t, "during the batch", "2345", r.pagedLetters())
	d.stuck = false
	r.drain()
	wantText(t, "after it", "2345 [not_found]", r.pagedLetters(), r.discardLetter(first))
	r.sameAfterReplay()
}

func TestStoredLetterIsRedeliveredOnceAfterALoad(t *testing.T) {
	r := newLetterRig(t)
	r.spoilAll("a", "1", "2", "3", "4")
	r.saveAll()
	r.restart(nil)
	letter, before := r.letterWith("1"), r.stats().BlockingReads
	want(t, r.discardLetter(r.letterWith("2")).reply(t), "")
	wantText(t, "blocking reads", "0", r.stats().BlockingReads-before)
	r.disks[0].broken = true
	want(t, r.redeliverLetter(letter), msg.CodeUnavailable)
	want(t, r.survey(msg.Survey{Subject: msg.SubjectDeadLetters}), msg.CodeUnavailable)
	r.disks[0].broken = false
	r.program["spoil"] = add
	want(t, r.redeliverLetter(letter), "")
	want(t, r.redeliverLetter(letter), msg.CodeNotFound)
	r.wantRoot("a", "1")
	wantText(t, "the rest", "34", r.pagedLetters())
	r.sameAfterReplay()
}

// largeTexts returns different texts, of which a slice of a survey or a step of an erasure takes only a few.
func largeTexts(prefix string, count int) (texts []string) {
	for n := range count {
		texts = append(texts, fmt.Sprint(prefix, n, strings.Repeat(".", 300<<10)))
	}
	return texts
}

func (r *rig) submitAll(key string, texts []string) {
	for _, text := range texts {
		r.submit(key, "spoil", text)
	}
	r.saveAll()
}

func TestSurveysCountStoredLettersInSlices(t *testing.T) {
	r := newLetterRig(t)
	r.submitAll("a", largeTexts("", 10))
	r.program["spoil"] = add
	r.mustCall("entity", "spoil")
	for subject, wanted := range map[msg.Subject]string{msg.SubjectDeadLetters: "10 0 3", msg.SubjectOverview: "0 11 3"} {
		q, sum, count := msg.Survey{Subject: subject}, new(scan.Sum), 0
		for more := true; more; count++ {
			f := r.survey(q).Findings
			sum.Add(f)
			q.From, more = f.Next, f.Next.Kind != ""
		}
		tallied := 0
		for _, tally := range sum.Tallies {
			tallied += tally.Count
		}
		wantText(t, "rows, tallied letters and entities, and slices", wanted, sum.Total, tallied, count)
	}
}

func TestErasureFindsStoredLetters(t *testing.T) {
	crashAfterEachRecord(t, newLetterRig, func(t *testing.T, r *rig) {
		r.unarmed(func() {
			r.submitAll("b", []string{"1", "2", "3"})
			r.submitAll("a", largeTexts(secret, 5))
			r.submit("a", "spoil", secret)
		})
		r.erase(ref("a"), "")
		r.unarmed(func() {
			r.wantSecret(false)
			wantText(t, "letters and pointers", "123 3", r.pagedLetters(), r.disks[0].count(rows.TableLetter))
		})
	})
}

func TestPageOfLettersIsBoundedInBytes(t *testing.T) {
	page, large := deadletter.Page{Limit: 1000}, &msg.DeadLetter{Message: msg.Message{Payload: msg.Payload{Body: make([]byte, 8<<20)}}}
	for more := true; more; {
		more = page.Add(large)
	}
	wantText(t, "letters", "9", len(page.Letters))
}
