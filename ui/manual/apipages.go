package manual

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/internal/lazyregexp"
)

const (
	// conventionsPage introduces the API. The site replaces its operationsMarker with links to the pages in apiDir.
	conventionsPage  = "reference/api.md"
	operationsMarker = "<!-- operations -->"
	apiDir           = "reference/api/"
	schemasPage      = "schemas.md"
)

// addAPIPages adds a page for each tag of an OpenAPI document, and one with its schemas, to the Markdown sources.
func addAPIPages(sources map[string][]byte, document []byte) error {
	var d openAPI
	if err := json.Unmarshal(document, &d); err != nil {
		return fmt.Errorf("read the OpenAPI document: %w", err)
	}
	index := "| Operations | Subject |\n| --- | --- |\n"
	for _, tag := range d.Tags {
		index += fmt.Sprintf("| [%s](api/%[1]s.md) | %s |\n", tag.Name, inline(tag.Description))
		sources[apiDir+tag.Name+".md"] = d.tagPage(tag.Name, tag.Description)
	}
	index += fmt.Sprintf("| [schemas](api/%s) | The fields of all requests and responses |\n", schemasPage)
	sources[apiDir+schemasPage] = d.schemaPage()
	sources[conventionsPage] = bytes.Replace(sources[conventionsPage], []byte(operationsMarker), []byte(index), 1)
	return nil
}

func (d *openAPI) tagPage(tag, description string) []byte {
	page := fmt.Appendf(nil, "# HTTP API: %s\n\n%s. The [conventions](../api.md) apply to all of these operations.\n\n"+
		"| Request | Purpose |\n| --- | --- |\n", tag, inline(description))
	var sections bytes.Buffer
	add := func(request string, op *operation) {
		if op != nil && slices.Contains(op.Tags, tag) {
			page = fmt.Appendf(page, "| [`%s`](#%s) | %s |\n", request, anchorOf(op.Summary), inline(op.Summary))
			writeOperation(&sections, request, op)
		}
	}
	for _, path := range slices.Sorted(maps.Keys(d.Paths)) {
		for _, method := range []string{"get", "post", "put", "patch", "delete"} {
			add(strings.ToUpper(method)+" "+path, d.Paths[path][method])
		}
	}
	for _, name := range slices.Sorted(maps.Keys(d.Webhooks)) {
		add("POST to your URL", d.Webhooks[name]["post"])
	}
	return append(page, sections.Bytes()...)
}

func writeOperation(b *bytes.Buffer, request string, op *operation) {
	fmt.Fprintf(b, "\n## %s\n\n`%s`\n\n%s Its operation ID is `%s`.\n", escape(op.Summary), request,
		escape(op.Description), op.OperationID)
	if len(op.Parameters) > 0 {
		b.WriteString("\n| Parameter | In | Type | Meaning |\n| --- | --- | --- | --- |\n")
	}
	for _, p := range op.Parameters {
		fmt.Fprintf(b, "| `%s` | %s | %s | %s |\n", p.Name, p.In, fieldType(p.Schema, p.Required && p.In != "path"),
			inline(p.Description))
	}
	if body := op.RequestBody; body != nil && body.Required {
		fmt.Fprintf(b, "\nRequest body: %s\n", body.types())
	} else if body != nil {
		fmt.Fprintf(b, "\nOptional request body: %s\n", body.types())
	}
	b.WriteString("\n| Status | Meaning | Body | Headers |\n| --- | --- | --- | --- |\n")
	var problems []string
	for _, status := range slices.Sorted(maps.Keys(op.Responses)) {
		resp := op.Responses[status]
		if _, ok := resp.Content["application/problem+json"]; ok {
			problems = append(problems, status)
			continue
		}
		var headers []string
		for _, name := range slices.Sorted(maps.Keys(resp.Headers)) {
			headers = append(headers, "`"+name+"`: "+inline(resp.Headers[name].Description))
		}
		fmt.Fprintf(b, "| %s | %s | %s | %s |\n", status, inline(resp.Description), resp.types(),
			strings.Join(headers, "<br>"))
	}
	if problems != nil {
		fmt.Fprintf(b, "\n[Errors](../api.md#errors): %s.\n", strings.Join(problems, ", "))
	}
}

// types names the schemas of a message, and its media types other than JSON.
func (m message) types() string {
	var all []string
	for _, mediaType := range slices.Sorted(maps.Keys(m.Content)) {
		switch s := m.Content[mediaType].Schema; {
		case mediaType == "application/json":
			all = append(all, s.typeText())
		case s.Ref != "":
			all = append(all, s.typeText()+" as `"+mediaType+"`")
		default:
			all = append(all, "`"+mediaType+"`")
		}
	}
	return strings.Join(all, " or ")
}

func (d *openAPI) schemaPage() []byte {
	b := bytes.NewBufferString("# HTTP API: schemas\n\nThese are the objects in the requests and responses of the " +
		"[HTTP API](../api.md). A required field is always present.\n")
	for _, name := range slices.Sorted(maps.Keys(d.Components.Schemas)) {
		s := d.Components.Schemas[name]
		fmt.Fprintf(b, "\n## %s\n\n%s\n\n| Field | Type | Meaning |\n| --- | --- | --- |\n", name, escape(s.Description))
		for _, field := range slices.Sorted(maps.Keys(s.Properties)) {
			fmt.Fprintf(b, "| `%s` | %s | %s |\n", field,
				fieldType(s.Properties[field], slices.Contains(s.Required, field)), inline(s.Properties[field].Description))
		}
	}
	return b.Bytes()
}

func fieldType(s *schema, required bool) string {
	switch {
	case required:
		return s.typeText() + ", required"
	case s.Default != nil:
		return fmt.Sprintf("%s, default `%v`", s.typeText(), s.Default)
	}
	return s.typeText()
}

// markup matches code spans, pages of the manual, and characters that descriptions mean literally.
var markup = lazyregexp.New("`[^`]*`" + `|\bdocs/[\w/-]+\.md(?:#[\w-]+)?|[*<\[\\]|\b_`)

// escape converts a description to Markdown for a page in apiDir. It keeps code spans, lists and paragraphs.
func escape(description string) string {
	return markup().ReplaceAllStringFunc(description, func(s string) string {
		if page, ok := strings.CutPrefix(s, "docs/"); ok {
			return fmt.Sprintf("[%s](../../%[1]s)", page)
		}
		if len(s) == 1 {
			return `\` + s
		}
		return s
	})
}

var lineJoiner = strings.NewReplacer("|", `\|`, "\n- ", "<br>", "\n", " ")

// inline is like escape, for the cell of a table.
func inline(description string) string { return lineJoiner.Replace(escape(description)) }
