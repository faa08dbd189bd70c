package view

import (
	"cmp"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
)

func TestOrdersCompareLikeTheirValuesAndKeepThem(t *testing.T) {
	for of, texts := range map[OrderType][]string{
		TypeNumber: {"-1e+300", "-9223372036854775808", "-9223372036854775807", "-9007199254740993", "-9007199254740992", "-1", "-0.5", "0", "1e-300", "1", "1.5",
			"9007199254740992", "9007199254740993", "9223372036854775807", "9223372036854775808", "18446744073709551615", "1.8446744073709552e+19", "1e+300"},
		TypeString: {"", "\x00", "\x00\x00", "\x01", "a", "a\x00", "ab", "é"},
		TypeTime:   {"0001-01-01T00:00:00Z", "1969-12-31T23:59:59.5Z", "1970-01-01T00:00:00Z", "2026-01-31T12:00:00.000000001Z", "9999-12-31T00:00:00Z"},
	} {
		last := ""
		for _, text := range texts {
			o, err := ParseOrder(of, text)
			at := Place{Group: "g\x00", Order: o, Ref: msg.Ref{Kind: "k", Key: "\xff"}, repeat: 1}
			back, _ := ParsePlace(at.key())
			if err != nil || o.String() != text || o.Type() != of || at.key() <= last || back != at {
				t.Errorf("%s %q: got %q, %v, and the place %q after %q", of, text, o, err, at.key(), last)
			}
			if s := SpanOf(at.Group, o, ""); at.key() < s.From || last >= s.From || at.key() >= min(s.Before, All.Before) || at.key() < SpanOf(at.Group, "", o).Before {
				t.Errorf("%s %q is on the wrong side of its own bound", of, text)
			}
			last = at.key()
		}
	}
	if zero, _ := Float(math.Copysign(0, -1)); zero != Int(0) {
		t.Errorf("got %q for -0, want 0", zero)
	}
}

func TestChangeRefusesRowsThatNoQueryFinds(t *testing.T) {
	x := Index{View: "v", Order: TypeString}
	for want, rows := range map[string][]Row{
		"the group is empty":   {{Order: Text("")}},
		"has 1048576 bytes":    {{Group: strings.Repeat("g", 1<<20), Order: Text("")}},
		"is no UTF-8":          {{Group: "g", Order: Text("\xff")}},
		"1 is no string":       {{Group: "g", Order: Int(1)}},
		"1001 rows":            make([]Row, RowsMax+1),
		"put less into their ": {{Group: "g", Order: Text(""), Value: make([]byte, SourceBytesMax)}},
	} {
		if _, err := x.Change("", rows); err == nil || !strings.Contains(err.Error(), want) || len(err.Error()) > 200 {
			t.Errorf("got %.300v, want %q", err, want)
		}
	}
}

func TestEqualRowsOfOneSourceAllStay(t *testing.T) {
	x := Index{View: "v", Order: TypeNumber}
	c, _ := x.Change("e", []Row{{"b", Int(1), []byte("1")}, {"a", Int(2), []byte("2")}, {"b", Int(1), []byte("3")}})
	list, _ := RowsOf(msg.Ref{Kind: "k"}, "e", c.Value)
	if len(list) != 3 || fmt.Sprintf("%s%s%s", list[0].Value, list[1].Value, list[2].Value) != "213" || list[0].Place >= list[1].Place || list[1].Place >= list[2].Place {
		t.Errorf("got %q, want three places in order", list)
	}
}

// TestMergedPagesHaveEachRowOnceInOrder lets each partition stop early at random, as at its limit of bytes.
func TestMergedPagesHaveEachRowOnceInOrder(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 0))
	for range 200 {
		q := Query{Span: All, Limit: 1 + random.IntN(9), Reverse: random.IntN(2) == 0}
		var partitions [3][]string
		var want, got []string
		for n := range random.IntN(40) {
			p, place := random.IntN(3), fmt.Sprint(cmp.Or(map[bool]int{true: 999 - n}[q.Reverse], 100+n))
			partitions[p], want = append(partitions[p], place), append(want, place)
		}
		for more := true; more; {
			pages := make([]Page, len(partitions))
			for p, places := range partitions {
				pages[p] = pageOf(places, q.Span, 1+random.IntN(q.Limit))
			}
			all := Merge(&q, pages)
			for _, r := range all.Rows[:min(len(all.Rows), q.Limit)] {
				got = append(got, r.Place)
			}
			more, q.Span = all.More, q.After(all.Last, q.Reverse)
		}
		if !slices.Equal(got, want) {
			t.Fatalf("got %v, want %v", got, want)
		}
	}
}

func pageOf(places []string, s Span, limit int) (p Page) {
	for _, place := range places {
		if place < s.From || place >= s.Before {
			continue
		}
		if p.More = len(p.Rows) == limit; p.More {
			break
		}
		p.Rows, p.Last = append(p.Rows, Found{Place: place}), place
	}
	p, _ = DecodePage(p.Encode().Body)
	return p
}

func TestStoredBytesStay(t *testing.T) {
	x := Index{View: "v", Order: TypeNumber}
	c, _ := x.Change("e", []Row{{"g", Int(-1), []byte("7")}})
	list, _ := RowsOf(msg.Ref{Kind: "k", Key: "a"}, c.Key, c.Value)
	got := fmt.Sprintf("%x %x %x %x %x", c.Field, c.Value, list[0].Place, string(Text("a")), string(Time(time.Unix(1, 2))))
	if want := "00766965772f76 01670b6e400fffffffffffff80000137 6700016e400fffffffffffff8000ff00016b00016100016500010000 7361 74800000000000000100000002"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func (p *Place) key() string {
	return string(appendPlace(nil, &storedRow{group: []byte(p.Group), order: []byte(p.Order)}, &p.Ref, p.Source, p.repeat))
}
