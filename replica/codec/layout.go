package codec

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"
)

// Layout describes how a type is encoded, with the names of its fields. Store it beside the values, to find
// out whether a later type would read them rightly.
//
// It lists the type and those of its parts, between semicolons. Each has its encoding, and then the name and
// the position in the list of each part, as in "struct .Balance=1 .Tags=2;int;slice [*]=3;string".
type Layout string

// LayoutOf returns the layout of a type, or the error of Check.
func LayoutOf[T any]() (Layout, error) {
	root := reflect.TypeFor[T]()
	p, err := planOf(root)
	if err != nil {
		return "", err
	}

	var lines []string
	types, typePlans := []reflect.Type{root}, []*plan{p}
	for i := 0; i < len(types); i++ {
		words := []string{encodingOf(typePlans[i], types[i])}
		for j, part := range partsOf(typePlans[i], types[i]) {
			if !slices.Contains(types, part.Type) {
				types, typePlans = append(types, part.Type), append(typePlans, typePlans[i].parts[j])
			}
			words = append(words, fmt.Sprintf("%s=%d", part.Name, slices.Index(types, part.Type)))
		}
		lines = append(lines, strings.Join(words, " "))
	}
	return Layout(strings.Join(lines, ";")), nil
}

// encodingOf names the encoding of a type. The words are stored, so they must not change.
func encodingOf(p *plan, t reflect.Type) string {
	switch {
	case t == timeType:
		return "time.Time"
	case p.marshals:
		return "MarshalBinary"
	case p.kind == reflect.Array && p.bytes:
		return fmt.Sprintf("[%d]byte", t.Len())
	case p.kind == reflect.Array:
		return fmt.Sprintf("[%d]array", t.Len())
	case p.bytes:
		return "[]byte"
	case p.kind == reflect.Pointer:
		return "pointer"
	case p.kind >= reflect.Int && p.kind <= reflect.Int64:
		return "int"
	case p.kind >= reflect.Uint && p.kind <= reflect.Uintptr:
		return "uint"
	default:
		return p.kind.String()
	}
}

// partsOf returns the types of a plan's parts. Their names are steps of a path.
func partsOf(p *plan, t reflect.Type) (parts []reflect.StructField) {
	switch {
	case p.bytes || len(p.parts) == 0:
	case p.kind == reflect.Struct:
		for field := range t.Fields() {
			parts = append(parts, reflect.StructField{Name: "." + field.Name, Type: field.Type})
		}
	case p.kind == reflect.Pointer:
		parts = []reflect.StructField{{Type: t.Elem()}}
	case p.kind == reflect.Map:
		parts = []reflect.StructField{{Name: "[*]", Type: t.Elem()}, {Name: "[key]", Type: t.Key()}}
	default:
		parts = []reflect.StructField{{Name: "[*]", Type: t.Elem()}}
	}
	return parts
}

// shape is one type of a layout.
type shape struct {
	encoding string
	names    []string
	parts    []*shape
}

func (l Layout) parse() (*shape, error) {
	lines := strings.Split(string(l), ";")
	shapes := make([]shape, len(lines))
	for i, line := range lines {
		s, words := &shapes[i], strings.Split(line, " ")
		s.encoding = words[0]
		for _, word := range words[1:] {
			name, number, _ := strings.Cut(word, "=")
			index, err := strconv.Atoi(number)
			if err != nil || index < 0 || index >= len(shapes) {
				return nil, fmt.Errorf("a layout has the invalid part %q", word)
			}
			s.names, s.parts = append(s.names, name), append(s.parts, &shapes[index])
		}
	}
	return &shapes[0], nil
}

// Follows returns an error if this layout would misread values of the earlier ones, of which the oldest comes
// first. The error names each such field by a path that begins with root.
//
// A struct may gain and lose fields at its end, and rename one in its place. Integers may change their size,
// because decoding refuses one that does not fit, and a float32 may become a float64. A field must not move, change
// its encoding in another way, or take the place of a lost one with another name.
func (l Layout) Follows(root string, earlier ...Layout) error {
	var versions []*shape
	for _, layout := range append(slices.Clip(earlier), l) {
		s, err := layout.parse()
		if err != nil {
			return err
		}
		versions = append(versions, s)
	}
	return compareVersions(versions, root, map[string]bool{})
}

// Lacks returns the fields that another layout has at the ends of its structs, and this one has not. Their
// paths begin with root, and have the names of the other layout.
func (l Layout) Lacks(root string, other Layout) ([]string, error) {
	own, ownErr := l.parse()
	others, otherErr := other.parse()
	if err := errors.Join(ownErr, otherErr); err != nil {
		return nil, err
	}
	return own.lacks(others, root, map[[2]*shape]bool{}), nil
}

func (s *shape) lacks(other *shape, path string, seen map[[2]*shape]bool) (paths []string) {
	pair := [2]*shape{s, other}
	if seen[pair] || s.encoding != other.encoding {
		return nil
	}
	seen[pair] = true

	for i, name := range other.names {
		if i < len(s.parts) {
			paths = append(paths, s.parts[i].lacks(other.parts[i], path+name, seen)...)
		} else {
			paths = append(paths, path+name)
		}
	}
	return paths
}

// compareVersions judges one place in all layouts that have it. The last version is the present one.
func compareVersions(versions []*shape, path string, seen map[string]bool) error {
	var key []byte
	for _, s := range versions {
		key = fmt.Appendf(key, "%p", s)
	}
	if seen[string(key)] {
		return nil
	}
	seen[string(key)] = true

	present := versions[len(versions)-1]
	for _, s := range versions {
		if isWidened := s.encoding == "float32" && present.encoding == "float64"; s.encoding != present.encoding && !isWidened {
			return fmt.Errorf("%s is stored as %s, not as %s: keep its type, and add a new field at the end", path, s.encoding, present.encoding)
		}
	}
	if err := compareNames(versions, path); err != nil {
		return err
	}

	var mistakes []error
	for i, name := range present.names {
		var parts []*shape
		for _, s := range versions {
			if i < len(s.parts) {
				parts = append(parts, s.parts[i])
			}
		}
		mistakes = append(mistakes, compareVersions(parts, path+name, seen))
	}
	return errors.Join(mistakes...)
}

// compareNames follows the fields of a struct from each version to the next, because only the steps between
// them tell a new name from a move.
func compareNames(versions []*shape, path string) error {
	var stored []string // the last name of each position that any version has had
	kept := 0           // the positions of the previous version
	for _, s := range versions {
		var mistakes []error
		for i, name := range s.names {
			if was := slices.Index(stored, name); was >= 0 && was != i {
				mistakes = append(mistakes, fmt.Errorf("%s%s is stored as field %d, not as field %d: "+
					"keep the order of the fields, also of unused ones, and add new ones at the end", path, name, was+1, i+1))
			} else if i >= kept && i < len(stored) && stored[i] != name {
				mistakes = append(mistakes, fmt.Errorf("%s%s would read the dropped field %s: "+
					"put that field back, and add the new one after it", path, name, path+stored[i]))
			}
		}
		if len(mistakes) > 0 {
			return errors.Join(mistakes...)
		}
		kept = len(s.names)
		stored = slices.Concat(s.names, stored[min(kept, len(stored)):])
	}
	return nil
}
