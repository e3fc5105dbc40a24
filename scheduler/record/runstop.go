package record

// IsStopping reports whether a run was told to stop, for any reason. That stays so once it has ended. r may be nil.
func (r *Run) IsStopping() bool { return r.GetStop() != RunStop_RUN_STOP_NONE }

// IsProtected reports whether this is a teardown's child run, which only a cancel that skips teardowns may stop.
func (r *Run) IsProtected() bool { return r.Parent.GetIsTeardown() && !r.IsStopping() }
