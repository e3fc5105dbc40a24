package signature

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"net/http"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/secret"
	"github.com/perigee-sched/perigee/api/strict"
	"github.com/perigee-sched/perigee/config"
	"github.com/perigee-sched/perigee/internal/english"
	"github.com/perigee-sched/perigee/scheduler/verify/registry"
)

// maxChecks is the number of images and artifacts of a job that are checked at a time.
const maxChecks = 4

// Options configure a Verifier.
type Options struct {
	Keys   []config.SignatureKey
	Images *registry.Client
	// Stores returns the HTTP client that reads the artifacts of a job.
	Stores func(job string) *http.Client
}

// Verifier verifies signatures. Its methods are safe for concurrent use.
type Verifier struct{ Options }

// Result lists a job's verified signatures, and its unsigned images and artifacts.
type Result struct {
	Signatures []api.Signature
	Unsigned   []api.ProblemField // with locations in the spec
}

// ErrUnavailable means that signatures cannot be read now, so that a later attempt may succeed.
var ErrUnavailable = errors.New("try again later")

// subject is an image or an artifact.
type subject struct {
	job      string
	location string
	digest   string
	given    string // name of the image before its tag was resolved
	image    string
	artifact *api.Artifact
}

// Request names what to verify.
type Request struct {
	Spec *api.Spec
	// Names select the keys: the name of the job, and that of its workflow.
	Names []string
	// Required reports everything as unsigned if the job has no keys. Otherwise, such a job is not verified.
	Required bool
	// Given has the names of the images before their tags were resolved, by process.
	Given map[string]string
	// Stored has the signatures of the job's deploys, which need not be read again.
	Stored iter.Seq[api.Signature]
}

// Verify verifies the signatures of a job's images and artifacts.
func (v *Verifier) Verify(ctx context.Context, r Request) (found Result, err error) {
	spec := r.Spec
	keys, err := keysFor(v.Keys, r.Names)
	if err != nil || len(keys) == 0 && !r.Required {
		return found, err
	}
	var subjects []subject
	for _, p := range spec.InImages() {
		subjects = append(subjects, subject{
			job: spec.Job, location: p.Path, digest: api.ImageDigest(*p.Image), image: *p.Image, given: r.Given[p.Name],
		})
	}
	for i := range spec.Artifacts {
		subjects = append(subjects, subject{
			job:      spec.Job,
			location: strict.Index("artifacts", i),
			digest:   "sha256:" + strings.ToLower(spec.Artifacts[i].SHA256),
			artifact: &spec.Artifacts[i],
		})
	}
	signed, problems := make([]*api.Signature, len(subjects)), make([]*api.ProblemField, len(subjects))
	checks, ctx := errgroup.WithContext(ctx)
	checks.SetLimit(maxChecks)
	for i, s := range subjects {
		if signed[i] = findStored(r.Stored, s.digest, keys); signed[i] != nil {
			continue
		}
		checks.Go(func() (err error) {
			signed[i], problems[i], err = v.check(ctx, s, keys)
			return err
		})
	}
	if err := checks.Wait(); err != nil {
		return found, err
	}
	for i, s := range subjects {
		if problems[i] != nil {
			found.Unsigned = append(found.Unsigned, *problems[i])
			continue
		}
		sig := *signed[i]
		sig.Of = s.location
		found.Signatures = append(found.Signatures, sig)
	}
	return found, nil
}

// RemovedKeys returns the names of the keys that made signatures, but no longer sign for a job with these names.
func (v *Verifier) RemovedKeys(names []string, signatures []api.Signature) (removed []string, err error) {
	keys, err := keysFor(v.Keys, names)
	if err != nil {
		return nil, err
	}
	for _, s := range signatures {
		if !slices.ContainsFunc(keys, func(k *key) bool { return k.id == s.KeyID }) {
			removed = append(removed, s.Key)
		}
	}
	return removed, nil
}

// findStored returns a known signature by one of the keys.
func findStored(stored iter.Seq[api.Signature], digest string, keys []*key) *api.Signature {
	for s := range stored {
		if s.Digest == digest && slices.ContainsFunc(keys, func(k *key) bool { return k.id == s.KeyID }) {
			return &s
		}
	}
	return nil
}

// check returns a valid signature for s, or a problem that explains why there is none.
func (v *Verifier) check(ctx context.Context, s subject, keys []*key) (*api.Signature, *api.ProblemField, error) {
	if s.artifact != nil {
		found, reason, err := v.checkArtifact(ctx, s, keys)
		if loginErr, ok := errors.AsType[*loginError](err); ok {
			return nil, unsignedProblem(s, "cannot be verified: %v", loginErr), nil
		}
		return found, reason, err
	}
	all, err := v.Images.Signatures(ctx, s.job, s.given, s.image)
	if rejected := new(registry.Error); errors.As(err, &rejected) && !rejected.Down {
		return nil, &api.ProblemField{Location: s.location, Value: s.image, Message: rejected.Message}, nil
	}
	if err != nil {
		return nil, nil, fmt.Errorf("%w: %w", err, ErrUnavailable)
	}
	for _, stmt := range all {
		if found := verifyStatement(stmt, keys); found != nil {
			found.Digest = s.digest // the signature may be of the index that contains the image
			return found, nil, nil
		}
	}
	reason := fmt.Sprintf("is not signed by %s: `cosign sign --key KEY %s` signs it"+tlogHint, keyNames(keys), s.image)
	if len(all) > 0 {
		reason = fmt.Sprintf("has %s, none by %s: `cosign sign --key KEY %s` adds one"+tlogHint,
			english.Count(len(all), "signature"), keyNames(keys), s.image)
	}
	return nil, &api.ProblemField{Location: s.location, Value: s.image, Message: reason}, nil
}

func unsignedProblem(s subject, format string, args ...any) *api.ProblemField {
	return &api.ProblemField{
		Location: s.location, Value: secret.MaskURL(s.artifact.URI), Message: fmt.Sprintf(format, args...),
	}
}

// keyNames lists the keys that may sign.
func keyNames(keys []*key) string {
	if len(keys) == 0 {
		return "a key that signatures.keys has for this job (there is none)"
	}
	var names []string
	for _, k := range keys {
		names = append(names, k.name)
	}
	return strings.Join(names, " or ")
}

// tlogHint follows each suggested cosign command, which by default publishes the signature permanently.
const tlogHint = " (to stay out of Sigstore's public log, add --tlog-upload=false, " +
	"and with cosign 3 --use-signing-config=false)"
