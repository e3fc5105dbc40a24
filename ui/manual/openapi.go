package manual

import (
	"encoding/json"
	"fmt"
	"strings"
)

// openAPI is the part of an OpenAPI 3.1 document that the site shows.
type openAPI struct {
	Tags []struct{ Name, Description string }
	// Paths and Webhooks have the operations by path or name, and then by method.
	Paths, Webhooks map[string]map[string]*operation
	Components      struct{ Schemas map[string]*schema }
}

type operation struct {
	OperationID, Summary, Description string
	Tags                              []string
	Parameters                        []parameter
	RequestBody                       *message
	Responses                         map[string]message
}

type parameter struct {
	Name, In, Description string
	Required              bool
	Schema                *schema
}

// message is the body of a request, or a response.
type message struct {
	Description string
	Required    bool
	Headers     map[string]struct{ Description string }
	Content     map[string]struct{ Schema *schema }
}

type schema struct {
	Ref                 string `json:"$ref"`
	Type                typeNames
	Format, Description string
	Enum                []any
	Default             any
	Minimum, Maximum    json.Number
	Items               *schema
	OneOf, AnyOf        []*schema
	Properties          map[string]*schema
	Required            []string
	// AdditionalProperties is a schema for maps, and a boolean for other objects.
	AdditionalProperties json.RawMessage
}

// typeNames is the type of a schema, which is written as one name or as a list.
type typeNames []string

func (n *typeNames) UnmarshalJSON(text []byte) error {
	if text[0] != '[' {
		text = fmt.Appendf(nil, "[%s]", text)
	}
	return json.Unmarshal(text, (*[]string)(n))
}

// typeText describes the type of a schema in Markdown, with links to the named schemas in it.
func (s *schema) typeText() string {
	var values *schema
	var alternatives []string
	switch {
	case s.Ref != "":
		name := s.Ref[strings.LastIndex(s.Ref, "/")+1:]
		return fmt.Sprintf("[%s](%s#%s)", name, schemasPage, strings.ToLower(name))
	case s.Items != nil:
		return "array of " + s.Items.typeText()
	case json.Unmarshal(s.AdditionalProperties, &values) == nil:
		return "map of " + values.typeText()
	case s.Format == "date-time":
		return "time"
	}
	for _, value := range s.Enum {
		alternatives = append(alternatives, fmt.Sprintf("`%v`", value))
	}
	for _, other := range append(s.OneOf, s.AnyOf...) {
		alternatives = append(alternatives, other.typeText())
	}
	if alternatives == nil {
		alternatives = s.Type
	}
	text := strings.Join(alternatives, " or ")
	switch {
	case text == "":
		return "any"
	case s.Minimum != "" && s.Maximum != "":
		return fmt.Sprintf("%s, %s to %s", text, s.Minimum, s.Maximum)
	}
	return text
}
