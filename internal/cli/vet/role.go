package vet

import (
	"go/types"
	"slices"
	"strings"

	"golang.org/x/tools/go/analysis"
)

// root is the import path of package holdfast.
const root = "github.com/holdfast-io/holdfast"

// role determines the operations that a function may use.
type role int

const (
	ordinary role = iota // everything; judged where it is called
	workflow             // nothing that another execution would do differently
	turn                 // nothing that waits
	ticket               // as turn, for the function of InQueue
)

// turnContexts are the contexts of handlers, which block their entity.
var turnContexts = []string{"UpdateContext", "EventContext", "ReadContext", "MachineContext"}

// workflowContexts are the contexts of functions that are executed again.
var workflowContexts = []string{"WorkflowContext", "InitContext"}

// roleOf returns the role of a function, which follows from its parameters.
func roleOf(signature *types.Signature) role {
	for parameter := range signature.Params().Variables() {
		switch name := contextName(parameter.Type()); {
		case slices.Contains(workflowContexts, name):
			return workflow
		case slices.Contains(turnContexts, name):
			return turn
		}
	}
	return ordinary
}

// contextName returns the name of the type of package holdfast that t points to.
func contextName(t types.Type) string {
	if t == nil {
		return ""
	}
	pointer, ok := types.Unalias(t).(*types.Pointer)
	if !ok {
		return ""
	}
	named, ok := types.Unalias(pointer.Elem()).(*types.Named)
	if !ok || named.Obj().Pkg() == nil || named.Obj().Pkg().Path() != root {
		return ""
	}
	return named.Obj().Name()
}

// takesContext reports whether a function begins with a context.Context, as the
// functions of steps and activities do.
func takesContext(signature *types.Signature) bool {
	if signature.Params().Len() == 0 {
		return false
	}
	named, ok := types.Unalias(signature.Params().At(0).Type()).(*types.Named)
	return ok && named.Obj().Pkg() != nil && named.Obj().Pkg().Path() == "context" && named.Obj().Name() == "Context"
}

// standard reports whether a package is in the standard library: it has no module,
// and the first element of its path has no dot.
func standard(pass *analysis.Pass) bool {
	first, _, _ := strings.Cut(pass.Pkg.Path(), "/")
	return (pass.Module == nil || pass.Module.Path == "") && !strings.Contains(first, ".")
}

// keepsFacts reports whether calls into a package are followed. Calls into
// Holdfast are not, since workflows consist of them; its examples are ordinary
// programs.
func keepsFacts(path string) bool {
	inside := path == root || strings.HasPrefix(path, root+"/")
	return !inside || strings.HasPrefix(path, root+"/examples/")
}
