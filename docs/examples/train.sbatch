#!/bin/sh
# Trains with one hogwild node on each host of a Slurm job. The arguments go to `hogwild node`:
#
#   sbatch --nodes 4 train.sbatch table.csv --label COLUMN --test 20%
#
# Submit it from a directory that all hosts share. The model is written to hogwild-JOB_ID/model.bin.
#
#SBATCH --ntasks-per-node=1
#SBATCH --no-kill
#SBATCH --requeue
#SBATCH --open-mode=append
set -eu

run=hogwild-$SLURM_JOB_ID
mkdir -p "$run"
rm -f "$run/finished"

# A key and a port for each job keep jobs apart that share hosts. A requeued job keeps its key.
[ -s "$run/key" ] || (umask 077 && hogwild keygen >"$run/key")
port=$((20000 + SLURM_JOB_ID % 10000))
seeds=$(scontrol show hostnames | head -n 3 | sed "s/\$/:$port/" | paste -s -d ,)

# Since Slurm 22.05, srun does not inherit --cpus-per-task. By default, a task gets the job's CPUs on its host.
if [ -n "${SLURM_CPUS_PER_TASK:-}" ]; then export SRUN_CPUS_PER_TASK="$SLURM_CPUS_PER_TASK"; fi

# The options of srun let the other tasks continue when one fails. The trap lets a node save its checkpoint when Slurm
# ends the job.
# shellcheck disable=SC2016 # each task expands the variables
srun --no-kill --kill-on-bad-exit=0 --wait=0 sh -c '
  trap : TERM
  hogwild node --state "$0/state-$SLURM_PROCID" --out "$0/node-$SLURM_PROCID" "$@" && touch "$0/finished"
' "$run" --key-file "$run/key" --gossip "$port" --http 127.0.0.1:0 --join "$seeds" \
  --expect "$SLURM_JOB_NUM_NODES" --join-timeout 10m --model "$run/model.bin" "$@" || true

# A node exits with 0 only if the whole job was done, so one such node is enough.
test -f "$run/finished"
