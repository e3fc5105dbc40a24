package sim

import (
	"maps"
	"reflect"
)

// generated is what simulations have exercised.
type generated struct {
	fields     map[string]bool // of specs that core has accepted, as paths such as Update.Surge
	operations map[string]bool // that core has executed without an error, by the name of their type
	seedPairs  pairs           // features that one seed has used
	specPairs  pairs           // features that one spec has had
}

// pairs is a set of pairs of features, in both orders.
type pairs map[[2]Feature]bool

func (p pairs) add(together []Feature) {
	for _, a := range together {
		for _, b := range together {
			p[[2]Feature{a, b}] = true
		}
	}
}

func newGenerated() generated {
	return generated{map[string]bool{}, map[string]bool{}, pairs{}, pairs{}}
}

func (g generated) merge(other generated) {
	maps.Copy(g.fields, other.fields)
	maps.Copy(g.operations, other.operations)
	maps.Copy(g.seedPairs, other.seedPairs)
	maps.Copy(g.specPairs, other.specPairs)
}

// addFields records the fields that are set in a value, at any depth.
func (g generated) addFields(prefix string, v reflect.Value) {
	switch kind := v.Kind(); {
	case kind == reflect.Pointer:
		g.addFields(prefix, v.Elem())
	case kind == reflect.Slice, kind == reflect.Map:
		for _, element := range v.Seq2() {
			g.addFields(prefix, element)
		}
	case kind == reflect.Struct:
		for i := range v.NumField() {
			if !v.Field(i).IsZero() {
				name := prefix + v.Type().Field(i).Name
				g.fields[name] = true
				g.addFields(name+".", v.Field(i))
			}
		}
	}
}
