package httpapi

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/strict"
)

// bodyValidator collects the errors in a request body, including its specs, with their locations. Errors beyond the
// number that a response lists are only counted.
type bodyValidator struct {
	specs   api.SpecDecoder
	errs    []api.ProblemField
	omitted int
}

func (r *bodyValidator) add(at string, found []strict.Problem) {
	for _, f := range found {
		if f.More > 0 {
			r.omitted += f.More
			continue
		}
		r.addField(at, api.ProblemField{Location: f.Path, Message: f.Message, Value: f.Value, Unknown: f.Unknown})
	}
}

// addField adds an error, prefixing its location with at.
func (r *bodyValidator) addField(at string, f api.ProblemField) {
	if len(r.errs) == strict.MaxProblems {
		r.omitted++
		return
	}
	switch {
	case at == "":
	case f.Location == "":
		f.Location = at
	case f.Location[0] == '[':
		f.Location = at + f.Location
	default:
		f.Location = at + "." + f.Location
	}
	r.errs = append(r.errs, f)
}

// addInvalid adds the field errors of an api.Invalid.
func (r *bodyValidator) addInvalid(err error) {
	if invalid, ok := errors.AsType[api.Invalid](err); ok {
		for _, f := range invalid {
			r.addField("", f)
		}
	}
}

// checkNotes validates the notes of a deploy.
func (r *bodyValidator) checkNotes(n *api.DeployNotes) {
	r.addInvalid(n.Validate())
}

// parseSpec parses the spec at a node. It must be for the given job; if job is "", the spec must name its job itself.
func (r *bodyValidator) parseSpec(at string, node *strict.Node, job string) *api.Spec {
	if node == nil || node.Kind == strict.Null {
		r.addField(at, api.ProblemField{Message: "is missing: it is the job's spec"})
		return nil
	}
	if job != "" && node.Kind == strict.Map && node.Field("job") == nil {
		named := *node
		named.Fields = append(named.Fields[:len(named.Fields):len(named.Fields)],
			strict.Field{Name: "job", Value: &strict.Node{Kind: strict.String, Text: job}})
		node = &named
	}
	spec, found := r.specs.Decode(node)
	r.add(at, found)
	if spec != nil && job != "" && spec.Job != job {
		r.addField(at, api.ProblemField{
			Location: "job", Value: spec.Job, Message: "is not the job of the path, " + job + ": leave it out",
		})
	}
	return spec
}

func (r *bodyValidator) err() error {
	if len(r.errs) == 0 {
		return nil
	}
	return r.problem(invalidRequestDetail)
}

func (r *bodyValidator) problem(detail string) *problem {
	p := newProblem(http.StatusUnprocessableEntity, "%s", detail).withKind("invalid")
	p.Errors, p.omitted = inBody(r.errs), r.omitted
	return p
}

// decodeExcept decodes all fields of a body except skip, which the caller decodes itself.
func (r *bodyValidator) decodeExcept(tree *strict.Node, dst any, skip string) {
	if tree.Kind == strict.Map {
		rest := *tree
		rest.Fields = make([]strict.Field, len(tree.Fields))
		for i, f := range tree.Fields {
			f.Removed = f.Name == skip
			rest.Fields[i] = f
		}
		tree = &rest
	}
	r.add("", strict.Fill(tree, dst, "json"))
}

// parseDeployRequest parses a request to deploy a job.
func parseDeployRequest(ctx context.Context, job string, body []byte) (*api.DeployRequest, error) {
	if _, _, _, err := api.ParseJobKey(job); err != nil {
		return nil, invalidInput("path", job, "%v", err)
	}
	tree, err := parseBody(ctx, body)
	if err != nil {
		return nil, err
	}
	if tree.Kind == strict.Map && tree.Field("spec") == nil && tree.Field("kind") != nil {
		return nil, invalidInput("body.spec", nil, `is missing: the body is a spec itself; send it as {"spec": …}`)
	}
	var (
		r   bodyValidator
		req api.DeployRequest
	)
	r.decodeExcept(tree, &req, "spec")
	if tree.Kind == strict.Map {
		req.Spec = r.parseSpec("spec", tree.Field("spec"), job)
	}
	r.checkNotes(&req.DeployNotes)
	r.addInvalid(req.ValidateOrigin())
	return &req, r.err()
}

// parseGroupRequest parses a request for a deploy group.
func parseGroupRequest(ctx context.Context, body []byte) (*api.DeployGroupRequest, error) {
	tree, err := parseBody(ctx, body)
	if err != nil {
		return nil, err
	}
	var (
		r   bodyValidator
		req api.DeployGroupRequest
	)
	r.decodeExcept(tree, &req, "specs")
	r.checkNotes(&req.DeployNotes)
	var list *strict.Node
	if tree.Kind == strict.Map {
		list = tree.Field("specs")
	}
	switch {
	case tree.Kind != strict.Map:
	case list == nil || list.Kind != strict.List || len(list.Items) == 0:
		r.addField("specs", api.ProblemField{Message: "is missing or not a list: name the specs to deploy, in order"})
	case len(list.Items) > api.MaxGroup:
		r.addField("specs", api.ProblemField{
			Value: len(list.Items),
			Message: fmt.Sprintf("has %d specs: a group has at most %d jobs; "+
				"`perigee deploy --independent` deploys each file on its own", len(list.Items), api.MaxGroup),
		})
	default:
		for i, node := range list.Items {
			if ctx.Err() != nil {
				return nil, errAbandoned()
			}
			if len(r.errs) == strict.MaxProblems {
				break // the response cannot list any more problems
			}
			if spec := r.parseSpec(strict.Index("specs", i), node, ""); spec != nil {
				req.Specs = append(req.Specs, *spec)
			}
		}
	}
	if len(r.errs) == 0 { // it needs the jobs of all specs
		r.addInvalid(req.ValidateOrigin())
	}
	return &req, r.err()
}

// bodyReader is the input of an operation that parses its own body, because parsing depends on the path.
type bodyReader[B any] interface {
	read(ctx context.Context, body []byte) (*B, error)
}

// bodyOf decodes the body of a request with the given input. If the body may be empty, it returns the
// defaults for an empty one.
func bodyOf[B any](ctx context.Context, in any, text []byte, optional bool) (*B, error) {
	if reader, ok := in.(bodyReader[B]); ok {
		return reader.read(ctx, text)
	}
	body := new(B)
	if len(text) > 0 || !optional {
		if err := decodeBody(ctx, text, body); err != nil {
			return nil, err
		}
	}
	switch typed := any(body).(type) {
	case *api.SteerRequest:
		return body, checkReason(typed.Reason)
	case interface{ Validate() error }: // notes of a deploy
		var r bodyValidator
		r.addInvalid(typed.Validate())
		return body, r.err()
	}
	return body, nil
}

// parseBody parses a body as JSON. It returns a 400 error if the body is not valid JSON.
func parseBody(ctx context.Context, body []byte) (*strict.Node, error) {
	if len(body) == 0 {
		return nil, newProblem(http.StatusBadRequest, "the body is missing: send JSON")
	}
	tree, err := strict.ParseJSONContext(ctx, body)
	var syntaxErr *strict.SyntaxError
	switch {
	case err == nil:
		return tree, nil
	case ctx.Err() != nil:
		return nil, errAbandoned()
	case errors.As(err, &syntaxErr) && syntaxErr.TooMany:
		return nil, newProblem(http.StatusRequestEntityTooLarge, "the body %s", syntaxErr.Message)
	case errors.As(err, &syntaxErr) && syntaxErr.At.Line == 0:
		return nil, newProblem(http.StatusBadRequest, "the body %v", err)
	}
	return nil, newProblem(http.StatusBadRequest, "the body has an unexpected value at %v", err)
}

// errAbandoned is the error for a request that was canceled or timed out while its body was being validated.
func errAbandoned() *problem {
	const detail = "the request ended before its body was validated; nothing was changed"
	return newProblem(http.StatusServiceUnavailable, detail).withKind("unavailable").retryAfter(1)
}

// parseJobSpec parses the spec that a request puts at a job's path. A spec that does not name a job gets the
// name in the path.
func parseJobSpec(ctx context.Context, job string, body []byte) (*api.Spec, error) {
	if _, _, _, err := api.ParseJobKey(job); err != nil {
		return nil, invalidInput("path", job, "%v", err)
	}
	tree, err := parseBody(ctx, body)
	if err != nil {
		return nil, err
	}
	if tree.Kind == strict.Map && tree.Field("job") == nil {
		tree.Fields = append(tree.Fields, strict.Field{
			Name: "job", Value: &strict.Node{Kind: strict.String, Text: job},
		})
	}
	spec, found := api.SpecFromTree(tree)
	if len(found) > 0 {
		return nil, invalidBody("the spec is not valid", found)
	}
	if spec.Job != job {
		return nil, invalidInput("body.job", spec.Job,
			"is not the job of the path, %s: leave it out, or put it at /v1/jobs/%s", job, spec.Job)
	}
	return spec, nil
}

// invalidBody returns a 422 error that lists the problems of a body.
func invalidBody(detail string, found []strict.Problem) error {
	var r bodyValidator
	r.add("", found)
	return r.problem(detail)
}

// decodeBody decodes a body into a struct, and reports all invalid fields.
func decodeBody(ctx context.Context, body []byte, dst any) error {
	tree, err := parseBody(ctx, body)
	if err != nil {
		return err
	}
	if found := strict.Fill(tree, dst, "json"); len(found) > 0 {
		return invalidBody("the body is not valid", found)
	}
	return nil
}

// checkReason rejects a reason that is too long. The limit is the same as for a deploy's message.
func checkReason(reason string) error {
	var r bodyValidator
	r.checkNotes(&api.DeployNotes{Message: reason})
	for i := range r.errs {
		r.errs[i].Location = "reason"
	}
	return r.err()
}
