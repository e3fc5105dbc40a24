package migrate

import (
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api/strict"
	"github.com/perigee-sched/perigee/internal/lazyregexp"
)

// placeholder matches the results of Variable.
var placeholder = lazyregexp.New(`__var_([a-z][a-z0-9]*(?:_[a-z0-9]+)*)__`)

// Variable returns a placeholder for a variable, valid wherever a spec allows free text. The written job file has
// ${name} in its place, and declares the variable.
func Variable(name string) string {
	words := strings.FieldsFunc(strings.ToLower(name), func(r rune) bool {
		return (r < 'a' || r > 'z') && (r < '0' || r > '9')
	})
	return "__var_" + strings.Join(words, "_") + "__"
}

// variablesIn returns the names of the variables whose placeholders occur in text.
func variablesIn(text string) (names []string) {
	for _, found := range placeholder().FindAllStringSubmatch(text, -1) {
		names = append(names, found[1])
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// declareVariables returns a variables field that declares each name as required.
func declareVariables(names []string) strict.Field {
	all := &strict.Node{Kind: strict.Map}
	for _, name := range names {
		required := strict.Field{Name: "required", Value: &strict.Node{Kind: strict.Bool, Text: "true"}}
		all.Fields = append(all.Fields, strict.Field{
			Name: name, Value: &strict.Node{Kind: strict.Map, Fields: []strict.Field{required}},
		})
	}
	return strict.Field{Name: "variables", Value: all}
}
