package httpapi

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/danielgtaylor/huma/v2"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/access"
	"github.com/perigee-sched/perigee/api/godoc"
)

// apiComments holds the comments of package api, read once. They are the source of the OpenAPI document's descriptions.
var apiComments = sync.OnceValues(func() (*godoc.Docs, error) { return godoc.Read(api.Source) })

const (
	problemType  = "application/problem+json"
	schemaPrefix = "#/components/schemas/"
	// tokenScheme is the name of the security scheme in the OpenAPI document.
	tokenScheme = "token"
)

// openAPIDoc is the encoded OpenAPI document, with and without the version. Anonymous callers get the latter.
type openAPIDoc struct{ versioned, unversioned []byte }

// buildOpenAPI completes huma's OpenAPI document and encodes it. basePath is the path prefix of the API.
func buildOpenAPI(d *huma.OpenAPI, all operations, basePath string) (out openAPIDoc, err error) {
	if err := completeOpenAPI(d, all, basePath); err != nil {
		return out, fmt.Errorf("describe the API: %w", err)
	}
	version, _ := json.Marshal(d.Info.Version) // a string cannot fail
	d.Info.Version = "undisclosed"
	out.unversioned, err = json.Marshal(d)
	if err != nil {
		return out, fmt.Errorf("describe the API: %w", err)
	}
	// Encoding is nearly all of the work, so it is done only once.
	out.versioned = bytes.Replace(out.unversioned,
		[]byte(`"version":"undisclosed"`), append([]byte(`"version":`), version...), 1)
	return out, nil
}

// completeOpenAPI adds the details that huma cannot derive: the meaning and values of fields, all statuses, and the
// required permissions.
func completeOpenAPI(d *huma.OpenAPI, all operations, basePath string) error {
	w, err := apiComments()
	if err != nil {
		return err
	}
	d.Servers = []*huma.Server{{URL: "{scheme}://{address}" + basePath,
		Description: "Any scheduler: standbys forward writes to the leader.",
		Variables: map[string]*huma.ServerVariable{
			"scheme": {
				Enum: []string{"http", "https"}, Default: "http", Description: "https where api.tls is configured",
			},
			"address": {Default: "127.0.0.1:7300", Description: "Host and port of the scheduler"},
		}}}
	d.Components.SecuritySchemes = map[string]*huma.SecurityScheme{tokenScheme: {Type: "http", Scheme: "bearer",
		Description: "A token from POST /v1/tokens, or a JWT of the configured OpenID Connect issuer. " +
			"Not needed where access.mode is open."}}
	d.Security = []map[string][]string{{tokenScheme: {}}}
	problem := d.Components.Schemas.Schema(reflect.TypeFor[api.Problem](), true, "")
	d.Webhooks = describeOutgoing(d.Components.Schemas)
	tags := map[string]bool{}
	for path, item := range d.Paths {
		for method, op := range operationsAt(item) {
			all[method+" "+path].complete(op, d.Components.Schemas, problem)
			tags[op.Tags[0]] = true
		}
	}
	for _, tag := range slices.Sorted(maps.Keys(tags)) {
		d.Tags = append(d.Tags, &huma.Tag{Name: tag, Description: tagDescriptions[tag]})
	}
	schemas := d.Components.Schemas.Map()
	for _, errors := range []string{"ErrorModel", "ErrorDetail"} { // huma's own, replaced by api.Problem
		delete(schemas, errors)
	}
	for name, schema := range schemas {
		completeSchema(w, d.Components.Schemas.TypeFromRef(schemaPrefix+name), schema)
	}
	for _, item := range d.Paths {
		for _, op := range operationsAt(item) {
			if op.RequestBody != nil {
				op.RequestBody.Description = d.Components.Schemas.SchemaFromRef(
					op.RequestBody.Content["application/json"].Schema.Ref).Description
			}
		}
	}
	allowUnknownResponseFields(d)
	return nil
}

// tagDescriptions describes the groups of operations.
var tagDescriptions = map[string]string{
	"jobs":         "Services, crons and batch jobs",
	"deploys":      "Deploys of new specs, rollbacks, and deploy groups",
	"endpoints":    "Service discovery, for routers and monitoring",
	"runs":         "Executions of cron and batch jobs",
	"tasks":        "Tasks on agents, with their logs, files and outputs, and commands in them",
	"history":      "Finished tasks, runs and deploys, and past events",
	"events":       "All changes, as they happen",
	"webhooks":     "Events sent to URLs",
	"cluster":      "Agents, schedulers, quotas, holds, resource usage and backups",
	"access":       "Tokens, workload identity and the audit log",
	"workflows":    "Reruns, backfills and pools. The operations on runs start, list and cancel a workflow's runs",
	"volumes":      "Persistent volumes",
	"secrets":      "Secrets in Perigee's own store",
	"repositories": "Git repositories whose commits are deployed",
}

// operationsAt returns the operations of a path, by method.
func operationsAt(p *huma.PathItem) map[string]*huma.Operation {
	all := map[string]*huma.Operation{
		http.MethodGet: p.Get, http.MethodPut: p.Put, http.MethodPost: p.Post, http.MethodDelete: p.Delete,
		http.MethodPatch: p.Patch,
	}
	maps.DeleteFunc(all, func(_ string, op *huma.Operation) bool { return op == nil })
	return all
}

// complete adds an operation's permission, body, headers and statuses to its OpenAPI description.
func (o *operation) complete(op *huma.Operation, schemas huma.Registry, problem *huma.Schema) {
	op.Tags = []string{o.tag}
	if o.perm.scope == public {
		op.Security = []map[string][]string{{}}
	}
	op.Description = strings.TrimSpace(op.Description + "\n\n" + o.perm.describe())
	for _, p := range op.Parameters {
		p.Schema.Description = "" // the parameter has it already
	}
	if o.body != nil {
		op.RequestBody = &huma.RequestBody{
			Required: !o.optionalBody,
			Content: map[string]*huma.MediaType{
				"application/json": {Schema: schemas.Schema(o.body, true, o.body.Name())},
			},
		}
	}
	ok := op.Responses["200"]
	if ok.Headers == nil {
		ok.Headers = map[string]*huma.Header{}
	}
	if o.content != nil && o.content.upgrades {
		delete(op.Responses, "200")
		op.Responses["101"] = ok
		ok.Description = "The connection is now a WebSocket"
	} else if o.content != nil {
		o.content.describe(ok, schemas)
	}
	for name, doc := range map[string]string{"ETag": o.headers.etag, "Idempotency-Replayed": o.headers.replayed} {
		delete(ok.Headers, name)
		if doc != "" {
			ok.Headers[name] = &huma.Header{Description: doc, Schema: &huma.Schema{Type: huma.TypeString}}
		}
	}
	ok.Headers[api.HeaderIndex] = &huma.Header{
		Description: "Index of the journal that the response reflects, for min_index",
		Schema:      &huma.Schema{Type: huma.TypeInteger},
	}
	delete(op.Responses, "default")
	for _, status := range o.statuses(op) {
		r := &huma.Response{Description: statusDescriptions[status]}
		switch {
		case status == http.StatusCreated:
			r.Headers, r.Content = ok.Headers, ok.Content
		case status >= http.StatusBadRequest:
			r.Content = map[string]*huma.MediaType{problemType: {Schema: problem}}
		}
		if status == http.StatusTooManyRequests || status == http.StatusServiceUnavailable {
			r.Headers = map[string]*huma.Header{
				"Retry-After": {
					Description: "Seconds to wait before the next attempt",
					Schema:      &huma.Schema{Type: huma.TypeInteger},
				},
			}
		}
		op.Responses[strconv.Itoa(status)] = r
	}
}

// describe returns the sentence that documents the token and role that an operation requires.
func (p permission) describe() string {
	switch {
	case p.scope == public:
		return "Needs no token."
	case p.role == access.None:
		return "Needs a valid token of any role."
	case p.scope == ofCluster:
		return fmt.Sprintf("Needs the role `%s` for all teams.", p.role)
	}
	return fmt.Sprintf("Needs the role `%s`.", p.role)
}

// completeSchema adds the meanings and possible values of a type's fields.
func completeSchema(w *godoc.Docs, t reflect.Type, schema *huma.Schema) {
	schema.Description = w.Type(t)
	for _, f := range reflect.VisibleFields(t) {
		name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
		property := schema.Properties[name]
		if property == nil || f.Anonymous {
			continue
		}
		owner := t
		for _, i := range f.Index[:len(f.Index)-1] { // find the embedded struct that declares the field
			owner = owner.Field(i).Type
		}
		property.Description = w.Field(owner, f.Name)
		target, values := property, valuesOf(w, owner, f)
		if target.Type == huma.TypeArray {
			target = target.Items
		}
		if t := elementOf(f.Type); values == nil && t.Kind() != reflect.Struct && t.PkgPath() == apiPackage {
			property.Description += " " + w.Type(t) // for example, the format of a duration
		}
		for _, v := range values {
			if !slices.Contains(target.Enum, any(v.Text)) { // a struct tag may list it already
				target.Enum = append(target.Enum, v.Text)
			}
			if v.Meaning != "" {
				property.Description += fmt.Sprintf("\n- `%s`: %s", v.Text, v.Meaning)
			}
		}
	}
}

// valuesOf returns the possible values of a field, or nil if any are allowed.
func valuesOf(w *godoc.Docs, owner reflect.Type, f reflect.StructField) []godoc.Value {
	if values := fieldValues[owner.Name()+"."+f.Name]; values != nil {
		return values
	}
	if t := elementOf(f.Type); t.PkgPath() == apiPackage {
		return w.Values(t)
	}
	return nil
}

var apiPackage = reflect.TypeFor[api.Spec]().PkgPath()

// elementOf returns the element type of pointers and lists.
func elementOf(t reflect.Type) reflect.Type {
	for t.Kind() == reflect.Pointer || t.Kind() == reflect.Slice {
		t = t.Elem()
	}
	return t
}

// allowUnknownResponseFields allows unknown fields in objects that occur only in responses, because later versions may
// add some.
func allowUnknownResponseFields(d *huma.OpenAPI) {
	inRequests := map[string]bool{}
	var visit func(*huma.Schema)
	visit = func(s *huma.Schema) {
		if s == nil {
			return
		}
		if name := strings.TrimPrefix(s.Ref, schemaPrefix); name != "" && !inRequests[name] {
			inRequests[name] = true
			visit(d.Components.Schemas.Map()[name])
		}
		visit(s.Items)
		if more, ok := s.AdditionalProperties.(*huma.Schema); ok {
			visit(more)
		}
		for _, p := range s.Properties {
			visit(p)
		}
	}
	for _, item := range d.Paths {
		for _, op := range operationsAt(item) {
			if op.RequestBody != nil {
				for _, content := range op.RequestBody.Content {
					visit(content.Schema)
				}
			}
		}
	}
	for name, s := range d.Components.Schemas.Map() {
		if s.AdditionalProperties == false && !inRequests[name] {
			s.AdditionalProperties = nil
		}
	}
}

// apiConfig returns huma's configuration, without its documentation pages, which load scripts from other
// sites, and without the $schema links that it adds to responses.
func apiConfig(version string) huma.Config {
	return huma.Config{
		OpenAPI: &huma.OpenAPI{
			OpenAPI: "3.1.0",
			Info: &huma.Info{Title: "Perigee", Version: version,
				Contact:     &huma.Contact{Name: "Perigee", URL: "https://github.com/perigee-sched/perigee"},
				Description: "Services, crons and batch jobs on Apache Mesos. Errors are problem details (RFC 9457)."},
			Components: &huma.Components{Schemas: huma.NewMapRegistry(schemaPrefix, huma.DefaultSchemaNamer)},
		},
		Formats:       map[string]huma.Format{"application/json": jsonFormat, "json": jsonFormat},
		DefaultFormat: "application/json",
		Transformers:  []huma.Transformer{addVersions},
	}
}

// statusDescriptions describes all statuses other than 200 that operations return.
var statusDescriptions = map[int]string{
	http.StatusCreated:        "Created, or the deploy began",
	http.StatusPartialContent: "The requested range of the file",
	http.StatusNotModified:    "Nothing has changed since If-None-Match",
	http.StatusBadRequest:     "The request cannot be read",
	http.StatusUnauthorized:   "The token is missing or not valid",
	http.StatusForbidden:      "The token does not allow this",
	http.StatusNotFound:       "The resource does not exist, or is no longer kept",
	http.StatusRequestTimeout: "The body did not arrive in time",
	http.StatusConflict: "The state of the resource forbids it, such as a deploy in progress, " +
		"or the Idempotency-Key was used for another request",
	http.StatusGone:                  "Events that old are no longer kept",
	http.StatusPreconditionFailed:    "If-Match or If-None-Match does not hold",
	http.StatusRequestEntityTooLarge: "The body is too large",
	http.StatusUnsupportedMediaType:  "The body is not JSON",
	http.StatusUnprocessableEntity:   "The input is not valid: `errors` lists each error with its location",
	http.StatusUpgradeRequired:       "The request is not a WebSocket upgrade",
	http.StatusTooManyRequests:       "Too many requests",
	http.StatusInternalServerError:   "An internal error of the scheduler",
	http.StatusBadGateway:            "The task's agent cannot be reached",
	http.StatusServiceUnavailable: "The scheduler is temporarily unavailable. " +
		"If `type` is urn:perigee:outcome-unknown, a write may have happened: retry it with the same Idempotency-Key",
	http.StatusGatewayTimeout: "The state of `min_index`, or a response from the task's agent, " +
		"did not arrive in time",
}

// statuses returns the statuses other than 200 that an operation can return. A test compares them with
// actual responses.
func (o *operation) statuses(op *huma.Operation) []int {
	all := []int{http.StatusBadRequest, http.StatusUnauthorized, http.StatusForbidden, http.StatusUnprocessableEntity,
		http.StatusTooManyRequests, http.StatusInternalServerError, http.StatusServiceUnavailable}
	if strings.Contains(op.Path, "{") {
		all = append(all, http.StatusNotFound)
	}
	if slices.ContainsFunc(op.Parameters, func(p *huma.Param) bool { return p.Name == "min_index" }) {
		all = append(all, http.StatusGatewayTimeout)
	}
	if op.Method != http.MethodGet {
		all = append(all, http.StatusRequestTimeout, http.StatusConflict, http.StatusRequestEntityTooLarge,
			http.StatusUnsupportedMediaType)
	}
	if slices.ContainsFunc(op.Parameters, func(p *huma.Param) bool { return p.Name == "If-Match" }) {
		all = append(all, http.StatusPreconditionFailed)
	}
	return append(all, o.extraStatuses...)
}
