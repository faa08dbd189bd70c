package draw

import (
	"encoding/xml"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/replica"
	"github.com/holdfast-io/holdfast/replica/sim"
)

type stroke struct {
	X1     int    `xml:"x1,attr"`
	Y1     int    `xml:"y1,attr"`
	X2     int    `xml:"x2,attr"`
	Y2     int    `xml:"y2,attr"`
	Colour string `xml:"stroke,attr"`
}

// drawn draws two messages of n1, of which the second is lost and the first arrives after that.
func drawn(t *testing.T, d *Diagram) (messages []stroke, texts []string) {
	var effects replica.Effects // used again, as by a node
	for cause := range uint64(2) {
		effects.Sends = append(effects.Sends[:0], replica.Message{To: 2, Cause: cause})
		d.Add(sim.Event{Node: 1, Effects: &effects})
	}
	d.Add(sim.Event{Kind: sim.Lost, Node: 2, Input: replica.Input{Kind: replica.Receive, From: 1, Cause: 1}})
	d.Add(sim.Event{Node: 2, Input: replica.Input{Kind: replica.Receive, From: 1}, Effects: &replica.Effects{}})
	var svg struct {
		Lines []stroke `xml:"line"`
		Texts []string `xml:"text"`
	}
	if err := xml.Unmarshal([]byte(d.SVG()), &svg); err != nil {
		t.Fatal(err)
	}
	return slices.DeleteFunc(svg.Lines, func(s stroke) bool { return s.Colour == grey }), svg.Texts
}

func TestArrowsBeginAtTheStepThatHasSent(t *testing.T) {
	var d Diagram
	got, _ := drawn(t, &d)
	want := []stroke{{lane(1), d.rows[1].y, lane(2) - laneWidth/5, d.rows[2].y, red}, {lane(1), d.rows[0].y, lane(2), d.rows[3].y, blue}}
	if !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestAnyTextGivesValidXML(t *testing.T) {
	if _, texts := drawn(t, &Diagram{Title: "<script>&\x00\xff]]>" + strings.Repeat("ä", 500)}); !strings.HasPrefix(texts[0], "<script>&") || !strings.HasSuffix(texts[0], "ä…") {
		t.Errorf("got the title %q", texts[0])
	}
}

func TestOmittedEventsAreCounted(t *testing.T) {
	if messages, texts := drawn(t, &Diagram{Events: 1}); len(messages) != 1 || !slices.Contains(texts, "(3 earlier events are left out)") {
		t.Errorf("got %v and %q, want one message and a count of 3", messages, texts)
	}
}
