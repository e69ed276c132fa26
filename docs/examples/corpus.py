"""Writes the data of the guide to texts into the current directory. Usage: corpus.py tags|documents|languages|embeddings

Needs: apt install wordnet-base libc-l10n
The embeddings also need: pip install pyarrow scikit-learn
"""

import functools
import gettext
import gzip
import json
import random
import re
import sys
from pathlib import Path

# run.sh unpacks WordNet into build/ if it is not installed.
WORDNET_ROOTS = Path("/"), Path(__file__).resolve().parents[2] / "build/wordnet"
BIOLOGY_TOPICS = "05", "08", "20"  # animals, the body and plants; see lexnames(5WN)
# The concepts that serve as tags, by their offsets in WordNet 3.0. A noun has the tags of all concepts above it.
TAGS = {
    "00015388": "animal",
    "01503061": "bird",
    "02512053": "fish",
    "01861778": "mammal",
    "00017222": "plant",
    "13104059": "tree",
    "00007846": "person",
    "10339966": "musician",
    "10560637": "scientist",
    "10794014": "writer",
    "03575240": "device",
    "04524313": "vehicle",
    "03800933": "instrument",
}
TEST_TEXTS = 3000
LANGUAGES = "bg", "ca", "cs", "da", "de", "es", "fr", "it", "nl", "pl", "ru", "sv"
LABELLED_DOCUMENTS = 20_000
CORPUS_FILES = 4


def write_json_lines(name, rows):
    with gzip.open(name, "wt", encoding="utf-8") as file:
        file.writelines(json.dumps(row, ensure_ascii=False) + "\n" for row in rows)
    print(f"{name}: {len(rows)} rows")


def read_nouns():
    """Return the lines of WordNet's nouns. Each has fields, a bar and a definition; see wndb(5WN)."""
    path = next(filter(Path.exists, (root / "usr/share/wordnet/data.noun" for root in WORDNET_ROOTS)), None)
    if path is None:
        sys.exit("WordNet is missing; install the package wordnet-base")
    return [line for line in path.read_text().splitlines() if not line.startswith(" ")]  # leaves out the licence


def write_tags():
    """Write the definitions of the nouns that have tags, in fastText's format."""
    nouns = {line[:8]: line for line in read_nouns()}

    @functools.cache
    def find_tags(offset):
        parents = re.findall(r" @i? (\d{8}) n", nouns[offset])
        return set().union(*map(find_tags, parents), [TAGS[offset]] if offset in TAGS else [])

    lines = [
        "".join(f"__label__{tag} " for tag in sorted(tags)) + line.partition(" | ")[2].strip() + "\n"
        for offset, line in nouns.items()
        if (tags := find_tags(offset))
    ]
    random.Random(1).shuffle(lines)
    for name, part in ("nouns.train", lines[TEST_TEXTS:]), ("nouns.test", lines[:TEST_TEXTS]):
        Path(name).write_text("".join(part))
        print(f"{name}: {len(part)} rows")


def read_documents():
    """Return WordNet's definitions of nouns, shuffled. Those about biology have the quality "keep"."""
    documents = []
    for line in read_nouns():
        offset, topic, _, _, word, *_ = line.split()
        meta = {"url": f"wordnet:{word}", "shelf": topic, "quality": "keep" if topic in BIOLOGY_TOPICS else "drop"}
        documents.append({"id": offset, "text": line.partition(" | ")[2].strip(), "meta": meta})
    random.Random(1).shuffle(documents)
    return documents


def write_documents():
    documents = read_documents()
    write_json_lines("labelled.jsonl.gz", documents[:LABELLED_DOCUMENTS])

    unlabelled = [document | {"meta": {"url": document["meta"]["url"]}} for document in documents[LABELLED_DOCUMENTS:]]
    Path("corpus").mkdir(exist_ok=True)
    for part in range(CORPUS_FILES):
        write_json_lines(f"corpus/part-{part}.jsonl.gz", unlabelled[part::CORPUS_FILES])


def write_languages():
    rows = []
    for language in LANGUAGES:
        catalog = gettext.translation("libc", "/usr/share/locale", [language])._catalog
        texts = {text for source, text in catalog.items() if source and text != source}
        rows += [{"text": text, "language": language} for text in sorted(texts)]
    write_json_lines("messages.jsonl.gz", rows)


def write_embeddings():
    """Embed the labelled documents by latent semantic analysis, which needs no downloaded model."""
    import pyarrow as pa
    import pyarrow.parquet as pq
    from sklearn.decomposition import TruncatedSVD
    from sklearn.feature_extraction.text import TfidfVectorizer
    from sklearn.preprocessing import normalize

    table = pa.Table.from_pylist(read_documents()[:LABELLED_DOCUMENTS])
    word_weights = TfidfVectorizer(stop_words="english").fit_transform(table["text"].to_pylist())
    embeddings = normalize(TruncatedSVD(64, random_state=1).fit_transform(word_weights)).astype("float32")
    pq.write_table(table.append_column("embedding", pa.array(list(embeddings))), "embedded.parquet")
    print(f"embedded.parquet: {len(table)} rows")


WRITERS = {
    "tags": write_tags,
    "documents": write_documents,
    "languages": write_languages,
    "embeddings": write_embeddings,
}
if len(sys.argv) != 2 or sys.argv[1] not in WRITERS:
    sys.exit(__doc__)
WRITERS[sys.argv[1]]()
