package codec

import (
	"fmt"
	"net/url"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// A line of a trace shows at most so many levels of a value, and elements of a list.
const (
	textDepthMax    = 8
	textElementsMax = 32
)

// qualifier matches the package before the name of a type argument.
var qualifier = regexp.MustCompile(`[\w./-]+\.`)

// Text returns any value as a trace shows it, as in Vote{From:n3 Round:1}. It uses String
// methods, shortens long lists, and prints no addresses.
func Text(value any) string { return text(reflect.ValueOf(value), 0) }

func text(v reflect.Value, depth int) string {
	switch kind := v.Kind(); {
	case !v.IsValid(), kind == reflect.Pointer && v.IsNil():
		return "nil"
	case depth > textDepthMax:
		return "…"
	case v.CanInterface() && (v.Type().Implements(reflect.TypeFor[fmt.Stringer]()) || v.Type().Implements(reflect.TypeFor[error]())):
	case kind == reflect.Pointer, kind == reflect.Interface:
		return text(v.Elem(), depth+1)
	case kind == reflect.Func, kind == reflect.Chan:
		return kind.String()
	case kind == reflect.Struct:
		return qualifier.ReplaceAllString(v.Type().Name(), "") + "{" + join(v.NumField(), func(i int) string {
			return v.Type().Field(i).Name + ":" + text(v.Field(i), depth+1)
		}) + "}"
	case kind == reflect.Map:
		var pairs []string
		for key, element := range v.Seq2() {
			pairs = append(pairs, text(key, depth+1)+":"+text(element, depth+1))
		}
		slices.Sort(pairs)
		return "map[" + join(len(pairs), func(i int) string { return pairs[i] }) + "]"
	case kind != reflect.Slice && kind != reflect.Array:
	case v.Type().Elem() != reflect.TypeFor[byte]():
		return "[" + join(v.Len(), func(i int) string { return text(v.Index(i), depth+1) }) + "]"
	case kind == reflect.Array:
		return fmt.Sprintf("%.4x", v)
	case v.Len() > textElementsMax:
		return fmt.Sprintf("(%d bytes)", v.Len())
	default:
		return strconv.Quote(string(v.Bytes()))
	}
	return fmt.Sprint(v)
}

func join(n int, element func(int) string) string {
	var list []string
	for i := range min(n, textElementsMax) {
		list = append(list, element(i))
	}
	if n > textElementsMax {
		list = append(list, fmt.Sprintf("and %d more", n-textElementsMax))
	}
	return strings.Join(list, " ")
}

// FormatKey returns an integer or a string as a part of a path, without any of / [ ] #.
func FormatKey[K comparable](key K) string {
	if v := reflect.ValueOf(key); v.Kind() == reflect.String {
		return url.QueryEscape(v.String())
	}
	return fmt.Sprintf("%d", any(key))
}

// ParseKey sets a key, and reports whether the text is its result of FormatKey.
func ParseKey[K comparable](text string, key *K) bool {
	switch v := reflect.ValueOf(key).Elem(); { // the last line finds all errors
	case v.CanInt():
		number, _ := strconv.ParseInt(text, 10, 64)
		v.SetInt(number)
	case v.CanUint():
		number, _ := strconv.ParseUint(text, 10, 64)
		v.SetUint(number)
	default:
		plain, _ := url.QueryUnescape(text)
		v.SetString(plain)
	}
	return FormatKey(*key) == text
}
