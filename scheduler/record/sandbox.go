package record

import "strings"

// SandboxDir returns the task's directory on its agent, or "" if it is not known yet.
func (t *Task) SandboxDir() string {
	if t.SandboxRoot == "" {
		return t.Sandbox
	}
	return t.SandboxRoot + sandboxOf(t.Id) + t.Sandbox
}

// SplitSandbox splits a directory into the part that all sandboxes on the agent share and the task's own.
// The shared part is "" if the directory does not follow Mesos's naming.
func (t *Task) SplitSandbox(dir string) (root, own string) {
	root, own, ok := strings.Cut(dir, sandboxOf(t.Id))
	if !ok || root == "" {
		return "", dir
	}
	return root, own
}

// Executor returns the ID of the task's executor: the task's own ID, or that of an earlier task of the
// same executor.
func (t *Task) Executor() string {
	if t.SandboxRoot != "" {
		return t.Id
	}
	if _, rest, ok := strings.Cut(t.Sandbox, "/executors/"); ok {
		if id, _, ok := strings.Cut(rest, "/runs/"); ok {
			return id
		}
	}
	return t.Id
}

// sandboxOf returns the part of the path that names the executor, whose ID is that of its first task.
func sandboxOf(task string) string { return "/executors/" + task + "/runs/" }
