package archtest

import (
	"go/ast"
	"go/token"
	"slices"
	"strings"
)

// selfExplaining has the methods whose contract the standard library defines.
var selfExplaining = []string{
	"Error", "Is", "As", "Unwrap", "String", "Len", "Less", "Swap", "ServeHTTP", "LogValue",
	"MarshalJSON", "UnmarshalJSON", "MarshalText", "UnmarshalText",
}

func documentRules() []rule {
	return []rule{{
		name: "every package has a doc",
		reason: "readers begin with the package comment, which is the only place for the purpose, guarantees and limits " +
			"of a package",
		check: checkPackageDocs,
	}, {
		name:   "every exported name has a doc comment",
		reason: "other packages depend on an exported name, so its contract must be written down",
		check:  checkNameDocs,
	}}
}

func checkPackageDocs(m *module) (found []violation) {
	dirs, of := packages(m.sources)
	for _, dir := range dirs {
		documented := slices.ContainsFunc(of[dir], func(s *source) bool {
			return !s.test && s.file.Doc != nil && startsAsDoc(s.file)
		})
		if !documented {
			found = append(found, violation{named(dir), `has no package comment that begins with "Package" or, for a command, its name`})
		}
	}
	return found
}

func startsAsDoc(file *ast.File) bool {
	text := file.Doc.Text()
	return text != "" && (file.Name.Name == "main" || strings.HasPrefix(text, "Package "+file.Name.Name+" "))
}

func checkNameDocs(m *module) (found []violation) {
	for _, s := range m.production() {
		if s.file.Name.Name == "main" || s.generated || within(s.dir, "examples") {
			continue
		}
		for _, declaration := range s.file.Decls {
			for _, id := range undocumented(declaration) {
				found = append(found, violation{m.at(id.Pos()), "exported " + id.Name + " has no doc comment"})
			}
		}
	}
	return found
}

// undocumented returns the exported names of a declaration that have no comment.
func undocumented(declaration ast.Decl) []*ast.Ident {
	switch d := declaration.(type) {
	case *ast.FuncDecl:
		if d.Name.IsExported() && d.Doc == nil && needsDoc(d) {
			return []*ast.Ident{d.Name}
		}
	case *ast.GenDecl:
		if d.Tok != token.IMPORT {
			return undocumentedSpecs(d)
		}
	}
	return nil
}

// needsDoc reports whether a function is exported and its contract is not defined
// by the standard library.
func needsDoc(d *ast.FuncDecl) bool {
	if d.Recv == nil {
		return true
	}
	receiver := receiverOf(d)
	return receiver == nil || receiver.IsExported() && !slices.Contains(selfExplaining, d.Name.Name)
}

// receiverOf returns the name of the receiver's type.
func receiverOf(d *ast.FuncDecl) *ast.Ident {
	receiver := d.Recv.List[0].Type
	for {
		switch r := receiver.(type) {
		case *ast.StarExpr:
			receiver = r.X
		case *ast.IndexExpr:
			receiver = r.X
		case *ast.IndexListExpr:
			receiver = r.X
		case *ast.Ident:
			return r
		default:
			return nil
		}
	}
}

// undocumentedSpecs returns the constants, variables and types without a comment. The
// comment of a group is enough for constants and variables, but not for types.
func undocumentedSpecs(d *ast.GenDecl) (names []*ast.Ident) {
	for _, spec := range d.Specs {
		switch s := spec.(type) {
		case *ast.TypeSpec:
			alone := d.Doc != nil && !d.Lparen.IsValid()
			if s.Name.IsExported() && s.Doc == nil && s.Comment == nil && !alone {
				names = append(names, s.Name)
			}
		case *ast.ValueSpec:
			if s.Doc != nil || s.Comment != nil || d.Doc != nil {
				continue
			}
			for _, id := range s.Names {
				if id.IsExported() {
					names = append(names, id)
				}
			}
		}
	}
	return names
}
