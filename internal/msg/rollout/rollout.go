// Package rollout decides whether all members of a deployment know a format, and words the refusal.
//
// Invariants:
//
//  1. Check is the only judge, for the nodes of a cluster and for replicas.
//  2. Its error names each member that is in the way, and the remedy.
package rollout

import (
	"errors"
	"fmt"
	"strings"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// Member is a node of a cluster, or a replica.
type Member struct {
	Name    string // such as "replica 2 at b:7071"
	Knows   int    // the number that it has announced last; 0 if it never has
	Silence string // why it does not answer now; empty if it does
}

// Check returns an error unless all members know a reader.
func Check(members []Member, reader int) error {
	var problems []string
	for _, m := range members {
		switch {
		case m.Knows >= reader:
		case m.Silence != "":
			problems = append(problems, fmt.Sprintf("%s may not know %s (%s): start or remove it", m.Name, msg.FormatName(reader), m.Silence))
		default:
			problems = append(problems, fmt.Sprintf("%s is unknown to %s: upgrade its Holdfast", msg.FormatName(reader), m.Name))
		}
	}
	if len(problems) == 0 {
		return nil
	}
	return errors.New(strings.Join(problems, "; "))
}

// Release returns the release that a member has named, or else the one that announces its number. It is empty if that
// is unknown: a node without the tables of files announces the same number in each release.
func Release(named string, knows int) string {
	switch {
	case named != "":
		return named
	case knows >= msg.FormatRules:
		return ">=0.6.0"
	case knows == msg.FormatFacts:
		return "0.5.0"
	case knows >= msg.FormatAnnounced:
		return "0.4.0"
	case knows == msg.FormatRows:
		return "0.3.0"
	case knows == 1:
		return "<=0.2.0"
	}
	return ""
}
