package pending

import (
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

// RequestsOf returns the names of the requests of a workflow, with the earlier ones that its journals may have.
func RequestsOf(kinds []msg.Kind, workflow string) (names answer.RequestNames) {
	for k := range kinds {
		if kinds[k].Name != workflow {
			continue
		}
		for _, h := range kinds[k].Handlers {
			if h.Replies {
				names = append(append(names, h.Name), h.Aliases...)
			}
		}
	}
	return names
}
