// Types checks the types of all packages and tests for the platform of GOOS and GOARCH.
//
// Invariants:
//
//  1. It compiles nothing, which would take minutes for each platform.
package main

import (
	"fmt"
	"os"

	"golang.org/x/tools/go/packages"
)

func main() {
	list, err := packages.Load(&packages.Config{Mode: packages.LoadAllSyntax, Tests: true}, "./...")
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	fmt.Println(len(list), "packages")
	if packages.PrintErrors(list) > 0 || len(list) == 0 {
		os.Exit(1)
	}
}
