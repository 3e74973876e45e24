"""Download a SmolLM2 (Hugging Face, Apache-2.0) and write it as GGUF: `python tests/agents/model_file.py MODEL FILE`.

Its makers publish safetensors, and llama.cpp reads GGUF. llama.cpp's own converter needs PyTorch, which is many times
larger than the model. `.ci/local-llm` runs this with the packages of the group `model-file`.
"""

import json
import sys
from pathlib import Path

import gguf
import ml_dtypes  # noqa: F401 - lets NumPy read bfloat16
from huggingface_hub import hf_hub_download
from safetensors.numpy import load_file


def read(model, name):
    return json.loads(Path(hf_hub_download(model, name)).read_bytes())


def add_sizes(file, config):
    file.add_block_count(config["num_hidden_layers"])
    file.add_context_length(config["max_position_embeddings"])
    file.add_embedding_length(config["hidden_size"])
    file.add_feed_forward_length(config["intermediate_size"])
    file.add_head_count(config["num_attention_heads"])
    file.add_head_count_kv(config["num_key_value_heads"])
    file.add_layer_norm_rms_eps(config["rms_norm_eps"])
    file.add_rope_freq_base(config["rope_theta"])


def add_tokenizer(file, config, model):
    tokenizer = read(model, "tokenizer.json")
    ids, special = tokenizer["model"]["vocab"], {token["content"] for token in tokenizer["added_tokens"]}
    tokens = sorted(ids, key=ids.get)
    file.add_tokenizer_model("gpt2")
    file.add_tokenizer_pre("smollm")
    file.add_token_list(tokens)
    file.add_token_types([gguf.TokenType.CONTROL if token in special else gguf.TokenType.NORMAL for token in tokens])
    file.add_token_merges(tokenizer["model"]["merges"])
    file.add_bos_token_id(config["bos_token_id"])
    file.add_eos_token_id(config["eos_token_id"])
    file.add_chat_template(read(model, "tokenizer_config.json")["chat_template"])


def add_weights(file, config, model):
    names = gguf.get_tensor_name_map(gguf.MODEL_ARCH.LLAMA, config["num_hidden_layers"])
    half = config["hidden_size"] // config["num_attention_heads"] // 2
    for name, stored in load_file(hf_hub_download(model, "model.safetensors")).items():
        weights = stored.astype("float32")
        if "q_proj" in name or "k_proj" in name:  # llama.cpp rotates neighbouring rows, not the two halves of a head
            weights = weights.reshape(-1, 2, half, stored.shape[1]).swapaxes(1, 2).reshape(stored.shape)
        kind = gguf.GGMLQuantizationType["Q8_0" if weights.ndim == 2 else "F32"]
        file.add_tensor(names.get_name(name, [".weight"]), gguf.quantize(weights, kind), raw_dtype=kind)


def write(model, path):
    config = read(model, "config.json")
    part = path.with_suffix(".part")
    file = gguf.GGUFWriter(part, "llama")
    add_sizes(file, config)
    add_tokenizer(file, config, model)
    add_weights(file, config, model)
    file.write_header_to_file()
    file.write_kv_data_to_file()
    file.write_tensors_to_file()
    file.close()
    part.rename(path)


if __name__ == "__main__":
    write(sys.argv[1], Path(sys.argv[2]))
