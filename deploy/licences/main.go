// Command licences writes the licences and notices of all code that a program links into one file,
// which each archive, package and image of a release carries:
//
//	go run ./deploy/licences -o LICENSES.txt -platforms 'linux_amd64 darwin_arm64' ./cmd/holdfast
//
// Invariants:
//
//  1. The file covers Go, and each module that one of the programs links on one of the platforms.
//  2. It has the legal files in the directory of each linked package, and in those above it within its module.
//     Material that this repository embeds from elsewhere therefore needs only a NOTICE in its package.
//  3. A module without a licence is an error, and nothing is written.
//  4. The same sources give the same bytes on each machine.
//
// The command does not judge whether the terms of a licence are acceptable.
package main

import (
	"bytes"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/holdfast-io/holdfast/internal/base/terminal"
	"github.com/holdfast-io/holdfast/internal/base/textfile"
)

const preface = `This file has the licences and notices of Holdfast, of Go, and of the modules that Holdfast links
on any of its platforms. "go mod download MODULE@VERSION" fetches the source of a module.

The container images also have the root certificates of Mozilla, from the package ca-certificates
of Alpine Linux. They are under the Mozilla Public License 2.0: https://mozilla.org/MPL/2.0/.
Their source is at https://gitlab.alpinelinux.org/alpine/ca-certificates.
`

var stderr = terminal.NewWriter(os.Stderr)

func main() {
	output := flag.String("o", "", "the `file` to write")
	platforms := flag.String("platforms", "", "a `list` such as 'linux_amd64 darwin_arm64'")
	flag.Parse()
	targets := strings.Fields(*platforms)
	if *output == "" || len(targets) == 0 || flag.NArg() == 0 {
		fmt.Fprintln(stderr, "usage: licences -o FILE -platforms LIST PACKAGE...")
		os.Exit(2)
	}
	if err := write(*output, targets, flag.Args()); err != nil {
		fmt.Fprintln(stderr, "licences:", err)
		os.Exit(1)
	}
}

func write(output string, platforms, programs []string) error {
	components, err := linked(platforms, programs)
	if err != nil {
		return err
	}
	text := bytes.NewBufferString(preface)
	rule := strings.Repeat("=", 100)
	for _, c := range components {
		files, err := c.legalFiles()
		if err != nil {
			return err
		}
		for _, file := range files {
			content, err := textfile.Read(filepath.Join(c.root, file))
			if err != nil {
				return err
			}
			fmt.Fprintf(text, "\n%s\n%s: %s\n%s\n\n%s\n", rule, c.name, file, rule, bytes.TrimRight(content, "\r\n"))
		}
	}
	return os.WriteFile(output, text.Bytes(), 0o644)
}
