package executor

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strings"
	"syscall"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/executor/agent"
)

// valuesFile is the file in the sandbox to which a run writes values for downstream workflow tasks.
const valuesFile = "perigee-values"

// collectValues reads the values that a run has written. If those of a successful run cannot be read, it fails the run,
// because downstream tasks depend on them. Only teardowns take the values of an unsuccessful run.
func (t *task) collectValues(o *outcome) {
	t.values = ""
	if t.definition.Run == "" {
		return
	}
	if o.state == agent.Finished {
		values, err := t.readValues()
		if err == nil {
			t.values = values
			return
		}
		o.state, o.message = agent.Failed, "cannot use $PERIGEE_VALUES: "+err.Error()
	}
	if t.definition.HasTeardowns {
		t.collectPartialValues(o)
	}
}

// readValues returns the values as JSON, "" if there are none.
func (t *task) readValues() (string, error) {
	text, err := t.readValuesFile()
	switch {
	case err != nil:
		return "", err
	case len(text) > api.MaxValues:
		return "", fmt.Errorf("it is larger than %d KiB: write larger results to a store, and only their location here",
			api.MaxValues>>10)
	}
	if err := t.checkNoSecrets(text); err != nil {
		return "", err
	}
	return api.ValuesJSON(text)
}

// readValuesFile returns the text of the file, or its beginning if that exceeds api.MaxValues.
func (t *task) readValuesFile() (string, error) {
	f, err := t.root.OpenFile(valuesFile, os.O_RDONLY|syscall.O_NONBLOCK|syscall.O_NOFOLLOW, 0)
	if errors.Is(err, fs.ErrNotExist) {
		return "", nil
	}
	if err != nil {
		return "", err
	}
	defer f.Close()
	if st, err := f.Stat(); err != nil || !st.Mode().IsRegular() {
		return "", errors.Join(err, errors.New("it is not a file"))
	}
	text, err := io.ReadAll(io.LimitReader(f, api.MaxValues+1))
	return string(text), err
}

// checkNoSecrets rejects values that contain a secret. Passing them on would disclose it, and masking it would corrupt
// them.
func (t *task) checkNoSecrets(text string) error {
	secret, offset := t.secrets.Find(text)
	if secret == "" {
		return nil
	}
	lines := strings.Split(text[:offset], "\n")
	where := fmt.Sprintf("line %d", len(lines))
	if name, _, ok := strings.Cut(lines[len(lines)-1], "="); ok {
		where += fmt.Sprintf(": the value %q", shorten(name))
	}
	return fmt.Errorf("%s contains the secret %s, and values are stored and shown in plain text: "+
		"give the secret to the downstream task, or move it to env if it is not confidential", where, secret)
}

// reportLateValues adds to the task's message if a hook has changed the values. Hooks run when the outcome is decided.
func (t *task) reportLateValues(o *outcome) {
	if t.definition.Run == "" || o.state != agent.Finished || len(t.definition.Spec.After) == 0 {
		return
	}
	if values, err := t.readValues(); err != nil || values != t.values {
		o.message += "; a hook's changes to $PERIGEE_VALUES were ignored: write values in the main process"
	}
}
