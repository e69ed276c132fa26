R"~(
# Commands, flags and positional arguments
$ data
data: expected the subcommand info or convert
$ data x
data: expected the subcommand info or convert
$ node --epoch 3
--epoch: unknown option; did you mean --epochs?
$ node --epoch=3
--epoch: unknown option; did you mean --epochs?
$ serve m --port 1
--port: unknown option; did you mean --http?
$ local --port 1
--port: unknown option; did you mean --first-port?
$ train a --target 1
--target: unknown option; did you mean --label?
$ train a --lable 1
--lable: unknown option; did you mean --label?
$ node --seeds alpha
--seeds: unknown option; did you mean --join?
$ node --peer alpha
--peer: unknown option; did you mean --join?
$ node --sync
--sync: unknown option; did you mean --mode?
$ status --format json
--format: unknown option; did you mean --json?
$ node --key 1
--key: unknown option; did you mean --key-file?
$ node --date 1
--date: unknown option for hogwild node
$ train a --mode 1
--mode: not an option of hogwild train
$ node -t
-t: unknown option for hogwild node
$ local --mode idle
--mode idle: no node would train
$ node --train a.svm --min-loss 0.5
--min-loss requires test data
$ node --train a.svm --min-loss 0.5 --epochs 3 --expect 2 --join a
--min-loss requires test data
$ node --train a.svm --split --test 10% --min-loss 0.5
--min-loss requires a test file with --split or --shard
$ node --train a.svm --shard --expect 2 --test 10% --min-loss 0.5
--min-loss requires a test file with --split or --shard
$ train a.svm --min-loss 3
--min-loss requires test data
$ local async --mode sync
'async' conflicts with --mode
$ node --quux
--quux: unknown option for hogwild node
$ node -bias
-bias: expected --bias
$ train x --gossip a:1
--gossip: not an option of hogwild train
$ keygen --json
--json: not an option of hogwild keygen
$ HOGWILD_EPOCH=1 node
HOGWILD_EPOCH in the environment: no option has this name
$ node --bias --name
--name: a value is required
$ node --name --bias
--name: a value is required
$ node --train=
--train: a value is required
$ node --bias --bias
--bias: given 2 times, expected once
$ train --train a --train b
--train: given 2 times, expected once; to read several files: cat FILE... | hogwild ... --train -
$ train a.csv b.csv
'b.csv': unexpected argument
$ train https://host/a.csv.gz --label y
--train: cannot read URLs; use a pipe: curl -fsSL 'https://host/a.csv.gz' | hogwild train --train - --from csv ...
$ data info https://user:secret@host/a.svm
DATA: cannot read URLs; use a pipe: curl -fsSL 'URL' | hogwild data info - ...
$ node --train a --test http://host/a.csv?token=secret
--test: cannot read URLs; use a pipe: curl -fsSL 'URL' | hogwild node --test - --from csv ...
$ train https://host/a.parquet --label y
--train: cannot read from web servers; download the file first
$ train s3://key:se/cret@logs/days
--train: the URL may contain only a bucket and a path; for credentials and the endpoint, set AWS_ACCESS_KEY_ID
$ train a https://user:secret@host/a.svm
'URL': unexpected argument
$ train --train a hard link
'hard': unexpected argument; to read several files, put the pattern in quotes
$ node a async
'async': unexpected argument
$ data info
DATA is missing
$ report
DIR is missing
$ train --label y
--train DATA is missing
$ node --config /nonexistent/c.toml
--config /nonexistent/c.toml:
$ node --config /tmp
--config /tmp: Is a directory

# Values
$ train ''
--train '': expected a value, not an empty string
$ node --train x --test ''
--test '': expected a value, not an empty string
$ predict '' --model m
--data '': expected a value, not an empty string
$ data info ''
DATA '': expected a value, not an empty string
$ data convert '' out.svm
IN '': expected a value, not an empty string
$ node --lambda abc
--lambda 'abc': expected a number such as 0.5 or 1e-4
$ node --lambda -1
--lambda '-1': out of range, expected 0 to 1000000
$ node --l1 2e6
--l1 '2e6': out of range, expected 0 to 1000000
$ train x --cv 3 --lambda 1,2
--lambda '1,2': expected a number
$ train - --cv 2
--cv reads its input again for each fold; use a file instead of a pipe
$ train x --cv 2 --init m
--cv cannot be used with --init, because test rows could leak into training
$ train x --cv 2 --test y --min-loss 3
--cv cannot be used with --min-loss, because test rows could leak into training
$ node --class-weight 5
--class-weight '5': expected balanced, or LABEL=WEIGHT such as -1=1,1=5 or yes=5; each weight must be greater than 0 and at most 1e6
$ node --labels 1,1
--labels '1,1': expected two or more different classes such as -1,1 or no,yes
$ node --epochs 0
--epochs '0': out of range, expected above 0, up to 1000000
$ node --threads 0
--threads '0': out of range, expected 1 to 1024
$ node --updates 0
--updates '0': out of range, expected 1 or more
$ node --log-level 4
--log-level '4': out of range, expected 0 to 3
$ node --max-time 60
--max-time '60': expected a duration with a unit, such as 5ms, 60s or 2m
$ node --mode asinc
--mode 'asinc': expected async or sync or idle
$ node --on-finish some
--on-finish 'some': expected exit or serve
$ node --log-format xml
--log-format 'xml': expected text or json
$ HOGWILD_JSON=maybe data info x
HOGWILD_JSON 'maybe': expected true or false
$ HOGWILD_BIAS=maybe node
HOGWILD_BIAS 'maybe': expected true or false
$ node --bandwidth 1
--bandwidth '1': expected a rate such as 200Mbit or 1Gbit
$ node --broadcast-interval 5
--broadcast-interval '5': expected a number of updates such as 1000i, or a time such as 1s
$ node --broadcast-interval 10us
--broadcast-interval '10us': out of range, expected 100us to 1h
$ train x --test 0%
--test '0%': expected a percentage above 0% and below 100%
$ train x --test 100%
--test '100%': expected a percentage above 0% and below 100%
$ train x --test 20
--test '20': expected DATA, or a fraction of the training rows such as 10% or 0.1
$ node --name 'a b'
--name 'a b': expected 1 to 63 of the characters a-z A-Z 0-9 . _ -
$ node --http 70000
--http '70000': the port is not a number from 0 to 65535
$ node --advertise 9000
--advertise '9000': expected a host before the port
$ node --http alpha
--http 'alpha': expected HOST:PORT, such as 10.0.0.5:7420 or [::1]:7420
$ node --gossip 1.2.3.4:99999
--gossip '1.2.3.4:99999': the port is not a number from 0 to 65535
$ node --join a:0
--join 'a:0': port 0 cannot be reached
$ status 10.0.0.1:0
HOST:PORT '10.0.0.1:0': port 0 cannot be reached
$ node --advertise 0.0.0.0
--advertise '0.0.0.0': expected an address that other nodes can reach, not a wildcard address
$ node --http-host a:1
--http-host 'a:1': expected a host name without a port
$ train x --upload http://x
--upload requires an output directory to upload from; add --out DIR
$ node --upload ftp://x
--upload 'ftp://x': expected none or a URL such as https://transfer.sh: it must begin with http:// or https://
$ node --upload http://
--upload 'http://': expected none or a URL such as https://transfer.sh: it has no host

# Options that contradict each other
$ node --test 10%
--test 10%: there is no training data to hold out rows from; add --train
$ node --shard --train a.svm
--shard requires --expect with the number of shards
$ node --shard-id 1 --train a.svm
--shard-id requires --shard
$ data convert --hash 9 in out.svm
--hash: applies only to CSV or text input; add --from text or --from csv
$ train a.svm --label y
--label: applies only to CSV or text input; add --from text or --from csv
$ data convert --recipe r --model f in out.svm
--model: cannot be used with --recipe, which already includes this setting
$ predict m d --json
--json prints the metrics to standard output, so add --output FILE for the predictions. To get predictions as JSON, use hogwild serve
$ predict d --model m --scores --probabilities
--scores cannot be combined with --probabilities
$ node --gossip 10.0.0.1:7420
--gossip '10.0.0.1:7420': other machines could join without a key; add --key-file, or use 127.0.0.1:7420. On a trusted network, you can add --insecure instead
$ HOGWILD_GOSSIP=0.0.0.0:1 node
HOGWILD_GOSSIP '0.0.0.0:1': other machines could join
$ node --http 127.0.0.1:7420
--http '127.0.0.1:7420': --gossip already uses this port

# An output that is an input or another output. "link" and "hard" refer to "a", and "dangling" to "new".
$ train a --model m.onnx
--model 'm.onnx': cannot write this format; use .model or .bin
$ export a m.tflite
'm.tflite': cannot write this format
$ export a m.bin.gz
'm.bin.gz': cannot write this format
$ train a --model m.liblinear
--model 'm.liblinear': cannot write this format
$ train a --weights-csv w.json
--weights-csv 'w.json': cannot write this format; use .csv
$ predict m a --output p.json.gz
--output 'p.json.gz': cannot write this format
$ data convert synth:rcv1 rows.hwd.gz
'rows.hwd.gz': cannot write this format
$ node --train a --model m.JSON
--model 'm.JSON': cannot write this format; use .model
$ train a --model m.parquet
--model 'm.parquet': cannot write this format; use .model
$ train a --model a
--model and --train name the same file, 'a'; use two different files
$ train a --report link
--report and --train name the same file
$ train a --model hard
--model and --train name the same file
$ train x --test a --model ./a
--model and --test name the same file
$ train a --model new --report ./new
--model and --report name the same file
$ train a --model new --report dangling
--model and --report name the same file
$ predict a --model m --output a
--data and --output name the same file
$ predict d --model a --output a
--model and --output name the same file
$ predict a --model m --report r.pdf
--report 'r.pdf': cannot write this format; use .json or .html
$ predict a --model m --output x --report x
--output and --report name the same file
$ data convert b.svm b.svm
IN and OUT name the same file
$ data convert --from csv a b.svm --model b.svm
--model and OUT name the same file
$ train a --log-file -
--log-file '-': expected a file, such as run.log
$ node --train a --log-file a
--log-file and --train name the same file
$ train - --test -
--test and --train name the same file
)~"
