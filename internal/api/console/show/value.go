package show

import (
	"bytes"
	"encoding/json"
	"fmt"
	"html"
	"html/template"
	"slices"
	"strings"

	"github.com/holdfast-io/holdfast/internal/api/redact"
)

// The limits keep the HTML of a value at a few MB.
const (
	linesMax     = 500
	membersMax   = 100
	depthMax     = 8
	lineRunesMax = 2000
	foldBytesMax = 1 << 20 // of all folded texts
	// membersOpen is the size of the largest inner object or array that is shown without a click.
	membersOpen = 8
	// briefRunesMax is the length of a value in a table.
	briefRunesMax = 120
)

// Member is a member of a JSON object, or an element of an array without a Name.
type Member struct {
	Name  string
	Value json.RawMessage
}

// Members returns the members of an object or array in their order, and nil for other values.
func Members(value json.RawMessage) (members []Member) {
	decoder := json.NewDecoder(bytes.NewReader(value))
	opening, _ := decoder.Token() // nil after an error
	if _, ok := opening.(json.Delim); !ok {
		return nil
	}
	for decoder.More() {
		var member Member
		if opening == json.Delim('{') {
			name, _ := decoder.Token() // Decode repeats the error
			member.Name, _ = name.(string)
		}
		if decoder.Decode(&member.Value) != nil {
			return nil
		}
		members = append(members, member)
	}
	return members
}

// unescaped undoes the escapes that encoding/json writes for HTML.
var unescaped = strings.NewReplacer(`\\`, `\\`, `\u003c`, "<", `\u003e`, ">", `\u0026`, "&")

// Text returns a string without its quotes, and other values as JSON.
func Text(value json.RawMessage) string {
	var text string
	if bytes.HasPrefix(value, []byte(`"`)) && json.Unmarshal(value, &text) == nil {
		return text
	}
	return JSON(value)
}

// JSON returns the text of a value.
func JSON(value json.RawMessage) string { return unescaped.Replace(string(value)) }

// Brief returns the beginning of a value's JSON.
func Brief(value json.RawMessage) string { return Cut(briefRunesMax, JSON(value)) }

// IsNumber reports whether a value is a number.
func IsNumber(value json.RawMessage) bool {
	return len(value) > 0 && (value[0] == '-' || value[0] >= '0' && value[0] <= '9')
}

// Value formats JSON with a line for each member. Large inner objects and arrays are folded.
func Value(value json.RawMessage) template.HTML {
	var t tree
	t.write("", bytes.TrimSpace(value), 0)
	return template.HTML(t.String())
}

type tree struct {
	strings.Builder
	lines, foldBytes int
}

// write writes a value after its label, which is HTML.
func (t *tree) write(label string, value json.RawMessage, depth int) {
	t.lines++
	members, omitted := membersOf(value)
	switch {
	case len(members) == 0 || depth == depthMax:
		text := JSON(value)
		fmt.Fprintf(t, "<div>%s%s</div>", label, t.fold(Cut(lineRunesMax, text), text))
	case depth == 0:
		t.writeMembers(members, omitted, value[0] == '[', depth)
	default:
		open := ""
		if len(members) <= membersOpen {
			open = " open"
		}
		fmt.Fprintf(t, "<details%s><summary>%s%s</summary>", open, label, Count(len(members)+omitted, "entry", "entries"))
		t.writeMembers(members, omitted, value[0] == '[', depth)
		t.WriteString("</details>")
	}
}

// membersOf returns the members of a value, and the number of those that the server has left out.
func membersOf(value json.RawMessage) (members []Member, omitted int) {
	members = Members(value)
	for i, member := range members {
		if omitted = redact.Omitted(member.Value); omitted > 0 {
			return slices.Delete(members, i, i+1), omitted
		}
	}
	return members, 0
}

func (t *tree) writeMembers(members []Member, omitted int, numbered bool, depth int) {
	if numbered {
		for i := range members {
			members[i].Name = fmt.Sprint(i)
		}
	}

	for n := 0; len(members) > 0 && n < membersMax && t.lines < linesMax; n++ {
		name := members[0].Name
		t.write("<b>"+t.fold(Cut(briefRunesMax, name), name)+":</b> ", members[0].Value, depth+1)
		members = members[1:]
	}

	more := "and " + Number(len(members)+omitted) + " more"
	if omitted > 0 {
		fmt.Fprintf(t, `<div class="soft">%s: %s</div>`, more, jsonLink)
	} else if len(members) > 0 {
		fmt.Fprintf(t, `<div class="soft">%s</div>`, t.fold(more, linesOf(members)))
	}
}

// linesOf returns a line for each member, until there is more than a page may have.
func linesOf(members []Member) string {
	var text strings.Builder
	for i := 0; i < len(members) && text.Len() <= wholeBytesMax; i++ {
		text.WriteString(members[i].Name + ": " + JSON(members[i].Value) + "\n")
	}
	return text.String()
}

// fold returns the HTML of a summary that leads to a text.
func (t *tree) fold(summary, text string) string {
	switch {
	case summary == text:
		return html.EscapeString(text)
	case t.foldBytes >= foldBytesMax:
		return html.EscapeString(summary) + " " + jsonLink
	}
	t.foldBytes += min(len(text), wholeBytesMax)
	return string(fold(summary, text))
}
