package ingress_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/view"
	"github.com/holdfast-io/holdfast/internal/node/ingress"
)

// Goal: the answer to a query covers all partitions in one version, or is an error. Method: scripted partitions.

func findIn(t *testing.T, q view.Query, reply func(msg.Partition, view.Query) msg.Reply) (view.Page, *msg.Error) {
	door := ingress.New(ingress.Config{Partitions: 3, Command: func(p msg.Partition, c msg.Command) {
		asked, _ := view.DecodeQuery(c.Request.Payload.Body)
		c.Waiter.Answer(reply(p, asked))
	}})
	door.Open()
	r := q.Request(0)
	r.Survey = nil
	got := door.Do(t.Context(), r)
	page, _ := view.DecodePage(got.Payload.Body)
	return page, got.Err
}

func TestQueryFailsIfAPartitionIsMissingOrDiffers(t *testing.T) {
	page := func(version string) msg.Reply {
		return msg.Reply{Payload: (&view.Page{Rows: []view.Found{{Place: "a"}}, Count: 1, Version: version}).Encode()}
	}
	missing, unknown := msg.Reply{Err: msg.Errorf(msg.CodeUnavailable, "no owner")}, msg.Reply{Err: msg.NotFound("no view")}
	for _, c := range []struct {
		odd   msg.Reply
		stale bool
		rows  int
		want  string
	}{
		{page("1"), false, 3, ""}, {missing, false, 0, "no owner"}, {missing, true, 0, "no owner"},
		{page("2"), false, 0, "different versions"}, {page("2"), true, 3, ""}, {unknown, false, 0, "different versions"}, {unknown, true, 2, ""},
	} {
		for n := range 6 {
			odd, count := msg.Partition(n/2), n%2 == 0
			got, err := findIn(t, view.Query{Stale: c.stale, Count: count}, func(p msg.Partition, _ view.Query) msg.Reply {
				return map[bool]msg.Reply{true: c.odd, false: page("1")}[p == odd]
			})
			if got.Count != c.rows || (err == nil) != (c.want == "") || err != nil && (err.Code != msg.CodeUnavailable || !strings.Contains(err.Message, c.want)) {
				t.Errorf("partition %d, count %v: got %+v and %v, want %d rows and %q", odd, count, got, err, c.rows, c.want)
			}
		}
	}
}

func TestCountGoesOnUntilItsEndOrItsLimit(t *testing.T) {
	for _, c := range []struct{ limit, want, requests int }{{0, 90, 9}, {15, 15, 6}} {
		requests := 0
		got, err := findIn(t, view.Query{Count: true, Limit: c.limit}, func(_ msg.Partition, q view.Query) msg.Reply {
			requests++
			return msg.Reply{Payload: (&view.Page{Count: 10, More: len(q.From) < 2, Last: q.From}).Encode()} // each part adds a byte to From
		})
		if err != nil || got.Count != c.want || requests != c.requests {
			t.Errorf("%+v: got %d and %v after %d requests", c, got.Count, err, requests)
		}
	}
}

func TestSumCoversAllPartsOrIsMissing(t *testing.T) {
	place := view.Key("g") + view.Key(string(view.Int(7))) + view.Key("kind") + view.Key("key") + view.Key("") + "\x00\x00"
	for want, change := range map[string]func(*view.Page){
		"63 <nil>":         func(*view.Page) {},
		"<nil> <nil>":      func(p *view.Page) { p.Sum = nil }, // an older node
		"has just changed": func(p *view.Page) { p.Version = "2" },
	} {
		page, err := findIn(t, view.Query{Count: true, Sum: true}, func(p msg.Partition, q view.Query) msg.Reply {
			part := view.Page{Count: 1, Sum: new(view.Sum), More: len(q.From) < 2, Last: q.From}
			part.Sum.AddRow(place)
			if p == 1 && len(q.From) == 1 {
				change(&part)
			}
			return msg.Reply{Payload: part.Encode()}
		})
		if got := fmt.Sprint(page.Sum, err); !strings.Contains(got, want) {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
