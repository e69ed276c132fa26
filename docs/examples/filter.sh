#!/bin/bash
# Copies the documents that a model predicts as "keep" from a shard of JSON Lines to filtered/SHARD, byte for byte.
#
#   bash filter.sh MODEL THRESHOLD SHARD.jsonl.gz
#
# The output appears only once it is complete, and a finished shard is skipped. So the same command resumes a job.
set -euo pipefail
model=$1 threshold=$2 shard=$3

output=filtered/$shard
if [ -e "$output" ]; then exit; fi
mkdir -p "$(dirname "$output")"

# hogwild skips files whose names start with a dot, so the remains of a killed job are never read as data.
partial=$(dirname "$output")/.$(basename "$output")
export labels=$partial.txt
trap 'rm -f "$partial" "$labels"' EXIT

hogwild predict "$model" "$shard" --positive keep --threshold "$threshold" --threads 1 --output "$labels"

# A blank line has no prediction, so it must not use up a label.
gzip -dc "$shard" | awk '/[^ \t\r]/ { getline label <ENVIRON["labels"]; if (label == "keep") print }' | gzip >"$partial"
mv "$partial" "$output"
