package spelling

import (
	"errors"
	"flag"
	"slices"
	"strconv"
	"strings"
)

// Value is the value of a flag with a parser of this package. It serves the packages flag and pflag.
type Value struct {
	inner    flag.Value
	typeName string
	set      func(to flag.Value, text string) error
}

// Wrap returns a duration, a boolean or an integer with the parser of this package. It returns nil for any other value.
func Wrap(value flag.Value, typeName string) *Value {
	v := &Value{inner: value, typeName: typeName}
	switch _, wrapped := value.(*Value); {
	case wrapped:
		return nil
	case typeName == "duration":
		v.set = setDuration
	case typeName == "bool":
		v.set = setBool
	case slices.Contains([]string{"int", "uint"}, strings.TrimRight(typeName, "0123456789")):
		v.set = setInteger
	default:
		return nil
	}
	return v
}

// Flags wraps the durations and integers of a set.
func Flags(set *flag.FlagSet) {
	set.VisitAll(func(f *flag.Flag) {
		typeName, _ := flag.UnquoteUsage(&flag.Flag{Value: f.Value})
		v := Wrap(f.Value, typeName)
		if v == nil {
			return
		}
		f.Value = v
		if f.DefValue == "0s" {
			f.DefValue = "0"
		}
		if !strings.Contains(f.Usage, "`") { // the help would call it a value
			f.Usage = "`" + typeName + "`: " + f.Usage
		}
	})
}

// Set implements flag.Value.
func (v *Value) Set(text string) error { return v.set(v.inner, text) }

// String implements flag.Value. The help of both packages omits the default "0".
func (v *Value) String() string {
	if v.inner == nil || v.inner.String() == "0s" {
		return "0"
	}
	return v.inner.String()
}

// Get implements flag.Getter.
func (v *Value) Get() any {
	if getter, ok := v.inner.(flag.Getter); ok {
		return getter.Get()
	}
	return nil
}

// Type implements pflag.Value.
func (v *Value) Type() string { return v.typeName }

func setDuration(to flag.Value, text string) error {
	d, err := Duration(text)
	if err != nil {
		return err
	}
	return to.Set(d.String())
}

func setBool(to flag.Value, text string) error {
	value, err := Bool(text)
	if err != nil {
		return err
	}
	return to.Set(strconv.FormatBool(value))
}

func setInteger(to flag.Value, text string) error {
	text = strings.TrimSpace(text)
	if to.Set(text) == nil {
		return nil
	}
	if _, err := strconv.ParseInt(text, 0, 64); errors.Is(err, strconv.ErrSyntax) {
		return errors.New("want a whole number such as 10")
	}
	if strings.HasPrefix(text, "-") {
		return errors.New("want a number that is not negative")
	}
	return errors.New("want a smaller number")
}
