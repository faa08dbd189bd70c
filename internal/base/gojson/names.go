package gojson

import (
	"cmp"
	"encoding/json"
	"reflect"
	"slices"
	"strings"
	"sync"
	"unicode"
)

// takesAnyName reports whether encoding/json uses the name of a tag such as `json:"°C"`.
var takesAnyName = sync.OnceValue(func() bool {
	probe := reflect.StructOf([]reflect.StructField{{Name: "F", Type: reflect.TypeFor[int](), Tag: `json:"°"`}})
	text, _ := json.Marshal(reflect.New(probe).Interface()) // a number always has a JSON form
	return string(text) != `{"F":0}`
})

// Names returns the name of a field in JSON, with this release of Go and with the other one. They differ if
// the tag has a character such as € or an apostrophe, because Go 1.26 then takes the name of the field.
func Names(f reflect.StructField) (here, other string) {
	tagged, _, _ := strings.Cut(f.Tag.Get("json"), ",")
	if !strings.ContainsFunc(tagged, isUnusual) {
		name := cmp.Or(tagged, f.Name)
		return name, name
	}
	if strings.ContainsAny(tagged, "\\'\"`") {
		tagged = cmp.Or(leadingIdentifier(tagged), f.Name)
	}
	if takesAnyName() {
		return tagged, f.Name
	}
	return f.Name, tagged
}

func isUnusual(r rune) bool {
	return !unicode.IsLetter(r) && !unicode.IsDigit(r) && !strings.ContainsRune("!#$%&()*+-./:;<=>?@[]^_{|}~ ", r)
}

// leadingIdentifier returns the part that Go 1.27 keeps of a name with a quote or a backslash.
func leadingIdentifier(name string) string {
	for i, r := range name {
		if r != '_' && !unicode.IsLetter(r) && (i == 0 || !unicode.IsNumber(r)) {
			return name[:i]
		}
	}
	return name
}

// twoNamed has the result of HasTwoNames for each type of the program that was asked for.
var twoNamed sync.Map

// HasTwoNames reports whether the name of a field anywhere in a type depends on the release of Go.
func HasTwoNames(t reflect.Type) bool {
	if has, ok := twoNamed.Load(t); ok {
		return has.(bool)
	}
	has := slices.ContainsFunc(typesIn(t), func(t reflect.Type) bool {
		return slices.ContainsFunc(fieldsOf(t, nil), func(f field) bool { return f.member != f.other })
	})
	twoNamed.Store(t, has)
	return has
}

// rename returns the text of a value with the names that this release of Go gives to its fields.
// The limit of encoding/json on nesting bounds the recursion.
func rename(text []byte, t reflect.Type) []byte {
	if !HasTwoNames(t) || !json.Valid(text) {
		return text
	}
	t = pointee(t)
	parts := partsOf(text, t)
	if len(parts) == 0 {
		return text
	}
	isObject := t.Kind() == reflect.Struct || t.Kind() == reflect.Map
	var texts []string
	for _, p := range parts {
		if p.field != nil {
			p.name = p.field.member
		}
		if p.into != nil {
			p.text = rename(p.text, p.into)
		}
		if isObject {
			name, _ := json.Marshal(p.name) // a string always has a JSON form
			p.text = slices.Concat(name, []byte(":"), p.text)
		}
		texts = append(texts, string(p.text))
	}
	if isObject {
		return []byte("{" + strings.Join(texts, ",") + "}")
	}
	return []byte("[" + strings.Join(texts, ",") + "]")
}

// TypeName is the method String of a type. Go 1.27 makes json.RawMessage an alias, which would show its target.
func TypeName(t reflect.Type) string {
	return strings.ReplaceAll(t.String(), reflect.TypeFor[json.RawMessage]().String(), "json.RawMessage")
}
