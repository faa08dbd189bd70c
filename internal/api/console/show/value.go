package show

import (
	"bytes"
	"encoding/json"
	"fmt"
	"html"
	"html/template"
	"strings"
)

// The limits keep the HTML of a value below about 1 MB.
const (
	linesMax     = 500
	membersMax   = 100
	depthMax     = 8
	lineRunesMax = 2000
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
	return unescaped.Replace(string(value))
}

// Brief returns the beginning of a value's JSON.
func Brief(value json.RawMessage) string { return Cut(briefRunesMax, unescaped.Replace(string(value))) }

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
	lines int
}

// write writes a value after its label, which is HTML.
func (t *tree) write(label string, value json.RawMessage, depth int) {
	t.lines++
	members := Members(value)
	switch {
	case len(members) == 0 || depth == depthMax:
		fmt.Fprintf(t, "<div>%s%s</div>", label, html.EscapeString(Cut(lineRunesMax, unescaped.Replace(string(value)))))
	case depth == 0:
		t.writeMembers(members, value[0] == '[', depth)
	default:
		open := ""
		if len(members) <= membersOpen {
			open = " open"
		}
		fmt.Fprintf(t, "<details%s><summary>%s%s</summary>", open, label, Count(len(members), "entry", "entries"))
		t.writeMembers(members, value[0] == '[', depth)
		t.WriteString("</details>")
	}
}

func (t *tree) writeMembers(members []Member, numbered bool, depth int) {
	for i, member := range members {
		if i == membersMax || t.lines >= linesMax {
			fmt.Fprintf(t, `<div class="soft">and %s more</div>`, Number(len(members)-i))
			return
		}
		if numbered {
			member.Name = fmt.Sprint(i)
		}
		t.write("<b>"+html.EscapeString(Cut(briefRunesMax, member.Name))+":</b> ", member.Value, depth+1)
	}
}
