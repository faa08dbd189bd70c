package fitness

import (
	"strings"

	"github.com/holdfast-io/holdfast/internal/node/cluster/watch"
)

// report is the content of host.Node.Report. It names other nodes by host.NodeID.String.
type report struct {
	lost     []string // nodes that beat, and to which there is no connection
	onTrial  []string // nodes that were lost, and are connected again
	noBucket bool
	busy     bool // see watch.WordBusy
	unsteady bool // the node's link to the database is on trial
}

// These words are stored, and other releases read them. A reader ignores the words that it does not know.
const (
	wordFirst    = "reports" // keeps a report without faults from being empty
	wordLost     = "lost"
	wordOnTrial  = "trial"
	wordNoBucket = "no-bucket"
	wordUnsteady = "unsteady"
)

// wordsMax keeps a report within the 2,000 bytes of host.Mediator. The other end of a link reports it, too.
const wordsMax = 128

func (r *report) encode() string {
	words := []string{wordFirst}
	if r.noBucket {
		words = append(words, wordNoBucket)
	}
	if r.busy {
		words = append(words, watch.WordBusy)
	}
	if r.unsteady {
		words = append(words, wordUnsteady)
	}
	for _, name := range r.lost {
		words = append(words, wordLost+":"+name)
	}
	for _, name := range r.onTrial {
		words = append(words, wordOnTrial+":"+name)
	}
	return strings.Join(words[:min(len(words), wordsMax)], " ")
}

func decode(text string) (r report) {
	for word := range strings.FieldsSeq(text) {
		switch subject, name, _ := strings.Cut(word, ":"); subject {
		case wordLost:
			r.lost = append(r.lost, name)
		case wordOnTrial:
			r.onTrial = append(r.onTrial, name)
		case wordNoBucket:
			r.noBucket = true
		case watch.WordBusy:
			r.busy = true
		case wordUnsteady:
			r.unsteady = true
		}
	}
	return r
}
