package archtest

import (
	"go/ast"
	"go/types"
	"slices"
)

// door is a package through which text from people passes.
type door struct {
	around  []string // names that lead around it, with the paths of their packages
	through string   // the function to call instead, or with them
	exempt  []string // files and directories
}

// entries hand their standard streams to a function that wraps them.
var entries = []string{"cmd/holdfast/main.go", "server/commandline.go", "replica/lab/lab.go"}

var (
	fileDoor = door{
		around: []string{"os.ReadFile", "os.Open", "io/fs.ReadFile", "crypto/tls.LoadX509KeyPair"}, through: "textfile.Read",
		exempt: []string{
			"internal/base/textfile",
			"internal/base/zone",          // its files are binary, and in the program
			"internal/testkit/goldentest", // it reads the data of releases
			"internal/cli/karcli/pod.go",  // it copies the program
			// Holdfast or the kernel has written these files, or they are directories to sync.
			"host/embedded", "host/raft/directory.go", "host/raft/roster.go", "internal/base/filecache",
			"internal/api/access/tokens_unix.go", "internal/store/backup/feed", "internal/store/backup/follower.go",
			"internal/store/backup/store.go", "internal/node/shortage", "internal/store/recovery", "replica/lab/replay.go",
		},
	}
	inputDoor  = door{[]string{"os.Stdin", "github.com/modelcontextprotocol/go-sdk/mcp.StdioTransport"}, "textfile.NewReader", entries}
	outputDoor = door{[]string{"os.Stdout", "os.Stderr", "fmt.Print", "fmt.Printf", "fmt.Println"}, "terminal.NewWriter", append([]string{"holdfasttest"}, entries...)}
)

func textRules() []rule {
	return []rule{{
		name:   "internal/base/textfile reads the files that people write, and standard input",
		reason: "editors and shells write byte order marks, UTF-16 and CRLF; a file that only programs write needs a row in text_test.go",
		check:  func(m *module) []violation { return slices.Concat(fileDoor.check(m), inputDoor.check(m)) },
	}, {
		name:   "output passes through internal/base/terminal",
		reason: "a key or the message of an error may have escapes that clear or rewrite the terminal of an operator",
		check:  outputDoor.check,
	}}
}

// isProduct reports whether a package is more than a tool of the project or of its tests.
func isProduct(dir string) bool {
	isTool := slices.ContainsFunc([]string{".ci", "bench", "examples", "proto", "internal/testkit/crashtest"}, func(base string) bool { return within(dir, base) })
	return dir == "holdfasttest" || !isTool && !isTestPackage(dir)
}

func (d door) check(m *module) (found []violation) {
	for _, s := range m.production() {
		if !isProduct(s.dir) || slices.ContainsFunc(d.exempt, func(base string) bool { return within(s.path, base) }) {
			continue
		}
		ast.Inspect(s.file, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.CallExpr:
				return types.ExprString(n.Fun) != d.through && !opensDirectory(n)
			case *ast.SelectorExpr:
				if from, ok := n.X.(*ast.Ident); ok && slices.Contains(d.around, s.imported(from.Name)+"."+n.Sel.Name) {
					found = append(found, violation{m.at(n.Pos()), "uses " + types.ExprString(n) + ", want " + d.through})
				}
			}
			return true
		})
	}
	return found
}

// opensDirectory reports whether a call is os.Open(filepath.Dir(…)).
func opensDirectory(call *ast.CallExpr) bool {
	if types.ExprString(call.Fun) != "os.Open" || len(call.Args) != 1 {
		return false
	}
	inner, ok := call.Args[0].(*ast.CallExpr)
	return ok && types.ExprString(inner.Fun) == "filepath.Dir"
}
