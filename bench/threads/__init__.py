"""The parts of `python3 -m bench cores`.

`jobs` provides the commands, and `methods` times them: by the clock if the host has the cores, and else by an estimate.
For an estimate, `launcher` records the scheduler's events on one core, and `critical_path` replays them as if each
thread had a core of its own. `check` tries either method on programs whose speed-ups are known.
"""
