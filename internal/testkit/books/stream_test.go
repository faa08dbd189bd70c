//go:build integration

package books

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast"
)

func TestStreamTakesAValidTextInAnyPieces(t *testing.T) {
	type output struct {
		Text      []byte
		BlockSize int
	}
	lines := holdfast.NewStream[string]("lines")
	compile := holdfast.NewActivity[output, void]("compile")
	build := holdfast.NewWorkflow[output, void]("build")
	app := holdfast.NewApp("books", lines.Options(holdfast.FeedOptions{}),
		build.Handle(func(ctx *holdfast.WorkflowContext, o output) (void, error) { return compile.Call(ctx, o) }),
		compile.Handle(func(ctx context.Context, o output) (void, error) {
			w := lines.Open(ctx, fmt.Sprint(o.BlockSize))
			for block := range slices.Chunk(o.Text, o.BlockSize) {
				_ = w.Write(string(block)) // Close returns the error
			}
			return holdfast.None, w.Close()
		}))
	inSite(t, app, func(s *site) {
		const text = "ü✓ 😀\uFFFD✓"
		c := s.server.Client().With(s.Context())
		for size := 1; size <= len(text); size++ {
			_, err := build.Call(c, fmt.Sprint(size), output{[]byte(text), size})
			s.must(err)
			var values []string
			for piece, err := range lines.Follow(c, fmt.Sprint(size), "") {
				s.must(err)
				if piece.End {
					break
				}
				values = append(values, piece.Values...)
			}
			if strings.Join(values, "") != text || slices.Contains(values, "") {
				s.Errorf("blocks of %d bytes: got %q, want %q", size, values, text)
			}
		}
		for name, invalid := range map[string]string{"cut": text[:3], "broken": text[:3] + "a", "binary": "\xff"} {
			if _, err := build.Call(c, name, output{[]byte(invalid), 1}); !errors.Is(err, holdfast.ErrInvalidArgument) {
				s.Errorf("%q: got %v, want it refused", invalid, err)
			}
		}
	})
}
