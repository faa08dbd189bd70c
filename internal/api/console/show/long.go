package show

import (
	"fmt"
	"html"
	"html/template"
	"strings"
)

// This file has the one way to the rest of a long text: it unfolds in place, and the page's JSON has what is too large for that.

// wholeBytesMax is the size of the longest text in a page. A page of 50 such rows stays near 3 MB.
const wholeBytesMax = 64 << 10

// JSONAddress stands for the address of the page's JSON, in which no value is shortened. The console replaces it.
const JSONAddress = "#all-as-json"

const jsonLink = `<a href="` + JSONAddress + `">All as JSON</a>`

// Long returns the beginning of a text, which unfolds to the rest. A paragraph cannot hold it.
func Long(runesMax int, text string) template.HTML {
	beginning := Cut(runesMax, text)
	if beginning == text {
		return template.HTML(html.EscapeString(text))
	}
	return fold(beginning, text)
}

func fold(summary, text string) template.HTML {
	return template.HTML(fmt.Sprintf(`<details class="long"><summary><span>%s</span></summary>%s</details>`, html.EscapeString(summary), Whole(text)))
}

// Whole returns a text, or as much of it as a page may have and a link to the rest.
func Whole(text string) template.HTML {
	if len(text) <= wholeBytesMax {
		return template.HTML(html.EscapeString(text))
	}
	return template.HTML(html.EscapeString(strings.ToValidUTF8(text[:wholeBytesMax], "")) + "… " + jsonLink)
}
