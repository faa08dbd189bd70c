// Package draw makes a space-time diagram of a trace, as SVG. Each node is a vertical line, each
// message an arrow, and the text of each event stands beside it.
//
// Invariants:
//
//  1. Events appear from top to bottom in their order. Distances do not show time.
//  2. The result is well-formed XML without scripts or links, for any text in the trace.
//  3. A diagram has a bounded number of events, and says how many it leaves out.
package draw

import (
	"fmt"
	"slices"
	"strings"
	"unicode"

	"github.com/holdfast-io/holdfast/replica"
	"github.com/holdfast-io/holdfast/replica/sim"
)

// EventsDefault is the default of Diagram.Events: about ten screens.
const EventsDefault = 300

const (
	// Sizes in pixels, for a monospaced font of 13.
	laneWidth, lineHeight, rowGap, letterWidth, top = 90, 17, 11, 8, 72
	// lettersMax bounds a line, and linesMax the lines of an event.
	lettersMax, linesMax = 140, 12

	black, blue, green, red, grey = "#222", "#2563b0", "#17803d", "#c62828", "#aaa"
)

// Diagram collects the last events of a trace. The zero value is ready for Add.
type Diagram struct {
	Title    string
	Events   int  // at most so many; default EventsDefault
	Timeless bool // leave out the times, as for a trace of the explorer

	rows    []row
	omitted int
	down    []bool // by node
}

type row struct {
	sim.Event
	down []bool // before the event
	y    int
}

// Add adds an event. It fits sim.Config.Trace.
func (d *Diagram) Add(e sim.Event) {
	for len(d.down) < int(max(e.Node, e.Input.From)) {
		d.down = append(d.down, false)
	}
	if d.Events <= 0 {
		d.Events = EventsDefault
	}
	if d.rows = append(d.rows, row{Event: e.Clone(), down: slices.Clone(d.down)}); len(d.rows) > d.Events {
		d.rows, d.omitted = d.rows[1:], d.omitted+1
	}
	if e.Kind == sim.Crashed || e.Kind == sim.Stepped {
		d.down[e.Node-1] = e.Kind == sim.Crashed
	}
}

// SVG returns the diagram.
func (d *Diagram) SVG() string {
	var c canvas
	c.text(12, 22, black, d.Title)
	for i := range d.down {
		c.text(lane(i+1)-letterWidth, top-24, black, replica.ID(i+1).String())
	}
	column, above, y := lane(len(d.down))+laneWidth/2, top-lineHeight, top
	if d.omitted > 0 {
		c.text(column, top-24, black, fmt.Sprintf("(%d earlier events are left out)", d.omitted))
	}
	for i := range d.rows {
		r := &d.rows[i]
		c.lanes(r.down, len(d.down), above, y)
		r.y, above = y, y
		for _, line := range d.lines(r.Event) {
			c.text(column, y+4, colour(r.Event), line)
			y += lineHeight
		}
		y += rowGap
	}
	c.lanes(d.down, len(d.down), above, y)
	for i, r := range d.rows {
		c.event(r, d.rows[:i])
	}
	return fmt.Sprintf(`<svg xmlns="http://www.w3.org/2000/svg" width="%d" height="%d" font-family="monospace" font-size="13" xml:space="preserve">
<marker id="head" markerWidth="9" markerHeight="8" refX="13" refY="4" orient="auto"><path d="M0 0L9 4L0 8z" fill="%s"/></marker>
<rect width="100%%" height="100%%" fill="white"/>
%s</svg>
`, c.width+12, y+12, blue, c.String())
}

func (d *Diagram) lines(e sim.Event) []string {
	lines := e.Lines()
	if len(lines) > linesMax {
		lines = append(lines[:linesMax-1], fmt.Sprintf("    and %d more lines", len(lines)-linesMax+1))
	}
	prefix := e.Node.String()
	if !d.Timeless {
		prefix = fmt.Sprintf("%9.3fms %s", e.At.Seconds()*1000, prefix)
	}
	for i := range lines {
		lines[i], prefix = prefix+" "+lines[i], strings.Repeat(" ", len(prefix))
	}
	return lines
}

func lane(node int) int { return node*laneWidth - laneWidth/2 }

func colour(e sim.Event) string {
	switch {
	case e.Kind != sim.Stepped:
		return red
	case len(e.Effects.Delivers) > 0:
		return green
	}
	return black
}

// departure returns the height at which the message of a row has left, or the upper edge.
func departure(r row, earlier []row) int {
	for _, s := range slices.Backward(earlier) {
		if s.Kind == sim.Stepped && s.Node == r.Input.From && s.At == r.Sent && slices.ContainsFunc(s.Effects.Sends, func(m replica.Message) bool {
			return m.To == r.Node && m.Path == r.Input.Path && m.Cause == r.Input.Cause
		}) {
			return s.y
		}
	}
	return top - lineHeight
}

type canvas struct {
	strings.Builder
	width int
}

const dashed = ` stroke-dasharray="4"`

func (c *canvas) line(x1, y1, x2, y2 int, colour, attributes string) {
	fmt.Fprintf(c, `<line x1="%d" y1="%d" x2="%d" y2="%d" stroke="%s"%s/>`+"\n", x1, y1, x2, y2, colour, attributes)
}

// lanes draws a part of the line of each node, dashed while it is down.
func (c *canvas) lanes(down []bool, nodes, from, to int) {
	for i := range nodes {
		style := ` stroke-width="2"`
		if i < len(down) && down[i] {
			style = dashed
		}
		c.line(lane(i+1), from, lane(i+1), to, grey, style)
	}
}

func (c *canvas) event(r row, earlier []row) {
	x := lane(int(r.Node))
	if from := lane(int(r.Input.From)); r.Input.Kind == replica.Receive && r.Kind == sim.Lost {
		x += max(min(from-x, laneWidth/5), -laneWidth/5) // short of the receiver
		c.line(from, departure(r, earlier), x, r.y, red, dashed)
	} else if r.Input.Kind == replica.Receive {
		c.line(from, departure(r, earlier), x, r.y, blue, ` marker-end="url(#head)"`)
	}
	if r.Kind == sim.Lost || r.Kind == sim.Crashed {
		fmt.Fprintf(c, `<path d="M%d %dl10 10m0 -10l-10 10" stroke="%s" stroke-width="2"/>`+"\n", x-5, r.y-5, red)
	} else {
		fmt.Fprintf(c, `<circle cx="%d" cy="%d" r="4" fill="%s"/>`+"\n", x, r.y, colour(r.Event))
	}
}

var escaper = strings.NewReplacer("&", "&amp;", "<", "&lt;", ">", "&gt;")

func (c *canvas) text(x, y int, colour, text string) {
	letters := []rune(text)
	if len(letters) > lettersMax {
		letters = append(letters[:lettersMax-1], '…')
	}
	for i, letter := range letters {
		if !unicode.IsPrint(letter) {
			letters[i] = unicode.ReplacementChar
		}
	}
	c.width = max(c.width, x+len(letters)*letterWidth)
	fmt.Fprintf(c, `<text x="%d" y="%d" fill="%s">%s</text>`+"\n", x, y, colour, escaper.Replace(string(letters)))
}
