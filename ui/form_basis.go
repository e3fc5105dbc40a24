package ui

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"net/url"
	"strconv"
	"strings"

	"github.com/perigee-sched/perigee/api/client"
)

// This file keeps a form from acting on something other than what it showed. A form carries its basis, a number for
// the state that it was opened in, and digests of its preview and of the inputs for that.

const (
	basisField   = "based_on"
	previewField = "previewed"
)

var errOutdated = errors.New("this has changed since the form was opened, so nothing was done: " +
	"check its current state, and confirm again")

// jobBasis changes when a deploy, rollback, removal or permanent scale of the job is submitted.
func jobBasis(v *visit, _ []field) (uint64, error) {
	j, err := v.Job(v.ctx(), v.job())
	if err != nil {
		return 0, err
	}
	return j.IntentRevision, nil
}

// jobsBasis is jobBasis for the selected jobs. The action itself reports those that are missing, or too many.
func jobsBasis(v *visit, _ []field) (uint64, error) {
	jobs, revisions := v.selectedJobs(), map[string]uint64{}
	for _, job := range jobs[:min(len(jobs), maxBulkJobs)] {
		if j, err := v.Job(v.ctx(), job); err == nil {
			revisions[job] = j.IntentRevision
		}
	}
	return digestOf(revisions), nil
}

// fieldsBasis is for a form that is filled with current settings, and writes all of them back.
func fieldsBasis(_ *visit, fields []field) (uint64, error) { return digestOf(fields), nil }

// deployBasis tells a deploy from one with the same number of a job that was created again.
func deployBasis(v *visit, _ []field) (uint64, error) {
	d, err := v.selectedDeploy()
	if err != nil {
		return 0, err
	}
	return uint64(d.CreatedAt.UnixMilli()), nil
}

func digestOf(value any) uint64 {
	sum := sha256.Sum256(fmt.Appendf(nil, "%#v", value))
	return binary.BigEndian.Uint64(sum[:])
}

// submittedBasis returns the basis in a form.
func submittedBasis(form url.Values) (uint64, error) {
	basis, err := strconv.ParseUint(form.Get(basisField), 10, 64)
	if err != nil {
		return 0, errOutdated
	}
	return basis, nil
}

// loadBasis notes the current state in a form.
func (f *form) loadBasis(v *visit) error {
	if f.basis == nil {
		return nil
	}
	basis, err := f.basis(v, f.Fields)
	f.Basis = fmt.Sprint(basis)
	return err
}

// inputsDigest identifies the values on which a preview depends.
func (f *form) inputsDigest(values url.Values) string {
	var inputs []string
	for _, input := range f.Fields {
		if input.Name != "message" {
			inputs = append(inputs, values.Get(input.Name))
		}
	}
	return fmt.Sprintf("%x.", digestOf(inputs))
}

// checkCurrent returns errOutdated if a submitted form has another basis than f, or if the same inputs now have another
// preview. It leaves the current preview in f.
func (f *form) checkCurrent(v *visit, values url.Values) error {
	isOutdated := values.Get(basisField) != f.Basis
	if shown := values.Get(previewField); isOutdated || strings.HasPrefix(shown, f.inputsDigest(values)) {
		if err := f.loadPreview(v, values); err != nil {
			return err
		}
		isOutdated = isOutdated || f.Previewed != shown
	}
	if isOutdated {
		return errOutdated
	}
	return nil
}

// jobPrecondition returns the options for a write that must not follow a newer change of the job than its form has.
func (v *visit) jobPrecondition(form url.Values) (client.WriteOptions, error) {
	basis, err := submittedBasis(form)
	if err != nil {
		return client.WriteOptions{}, err
	}
	j, err := v.Job(v.ctx(), v.job())
	if err != nil {
		return client.WriteOptions{}, err
	}
	if j.IntentRevision != basis {
		return client.WriteOptions{}, errOutdated
	}
	return client.WriteOptions{IfMatch: &j.Revision}, nil
}
